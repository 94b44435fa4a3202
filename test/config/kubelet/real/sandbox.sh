#!/bin/sh
# sandbox.sh ROOT KUBELET ARGUMENT...: runs a kubelet with the scratch directory ROOT as its root.
# The caller provides new user, mount, network, PID, IPC, UTS and cgroup namespaces. Everything outside ROOT is read-only or
# absent. The process is not named kubelet, so that no other test takes this machine for a node.
set -eu
PATH=$PATH:/usr/sbin:/sbin
cd "$1"
mount --bind -o ro "$2" program
shift 2
for directory in lib lib64; do
  if [ -d "/$directory" ]; then mount --bind -o ro "/$directory" "$directory"; fi
done
mount -t proc -o ro proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 -o ro cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs var
exec chroot . /program "$@"
