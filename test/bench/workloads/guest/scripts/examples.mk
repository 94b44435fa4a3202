# Compiles zlib's examples.
VPATH = /usr/share/doc/zlib1g-dev/examples
CC = gcc
CFLAGS = -O2 -g -w

all: gun.o gzlog.o enough.o gzappend.o gzjoin.o gznorm.o zran.o fitblk.o
