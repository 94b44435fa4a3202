# shellcheck shell=dash
# prepare.sh SET...: makes the programs' data in /data. It runs once, with the pods' disk as its root.
export LC_ALL=C PATH=/usr/bin:/bin:/usr/lib/postgresql/15/bin:/usr/lib/jvm/java-17-openjdk-amd64/bin
cd /data || exit
chmod 1777 /data /tmp
printf 'root:x:0:0::/:/bin/sh\npostgres:x:70:70::/:/bin/sh\n' >/etc/passwd
/sbin/ldconfig

java() {
  # Without /proc, the launcher does not find its libraries.
  export LD_LIBRARY_PATH=/usr/lib/jvm/java-17-openjdk-amd64/lib
  command java -m jdk.compiler/com.sun.tools.javac.Main Cache.java
  command java -Xshare:dump
}

as_postgres() { setpriv --reuid 70 --regid 70 --clear-groups "$@"; }

# database FOLDER SCALE: pgbench's tables, 15 MiB for each unit of the scale.
database() {
  as_postgres initdb --no-sync --auth trust "$1"
  cat >>"$1/postgresql.conf" <<END
listen_addresses = ''
unix_socket_directories = '/tmp'
dynamic_shared_memory_type = mmap
shared_buffers = 16MB
max_connections = 20
autovacuum = off
jit = off
fsync = off
wal_level = minimal
max_wal_senders = 0
END
  as_postgres pg_ctl start --wait --log "$1/log" -D "$1"
  status=0
  as_postgres pgbench -h /tmp --initialize --init-steps dtGvp --scale "$2" &&
    as_postgres psql -h /tmp -c 'create extension pg_prewarm' || status=$?
  as_postgres pg_ctl stop --wait -D "$1"
  return "$status"
}

postgres() {
  database large 10
  database small-0 4
  for copy in 1 2 3; do cp -a small-0 "small-$copy"; done
}

# 1.1 GiB, without the write-ahead log that creating them leaves.
large_postgres() {
  database gigabyte 75
  as_postgres pg_resetwal gigabyte
}

others() {
  python3 -m compileall -q /usr/lib/python3.11
  head -c 90M /dev/urandom | base64 --wrap 199 >lines
  sqlite3 rows.db 'create table rows (id integer primary key, body blob);
    insert into rows select value, randomblob(1000) from generate_series(1, 160000)'
  # Sparse: a neighbour competes for memory, not for the disk.
  truncate --size 64G archive
}

# 100 MiB for a web server, and 300,000 empty files.
files() {
  mkdir www many
  head -c 100M /dev/urandom | split --bytes 256K --numeric-suffixes=1000 --suffix-length 4 - www/
  for folder in $(seq 600); do
    mkdir "many/$folder"
    (cd "many/$folder" && seq 500 | while read -r name; do : >"$name"; done)
  done
}

for set in "$@"; do "$set"; done
