#!/bin/sh
# nest.sh LIMIT: as the first process of the test machine, starts systemd the way kind does: in a cgroup namespace whose root is a
# cgroup with a memory limit. All that runs in the machine is then inside that container.
set -eu
[ $$ = 1 ] || { echo "this runs only as the init of the test machine" >&2; exit 1; }
cgroups=/sys/fs/cgroup
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 -o nsdelegate,memory_recursiveprot cgroup2 $cgroups
sed 's/[^ ]*/+&/g' $cgroups/cgroup.controllers >$cgroups/cgroup.subtree_control
mkdir $cgroups/node
echo "$1" >$cgroups/node/memory.max
echo $$ >$cgroups/node/cgroup.procs
umount $cgroups
umount --lazy /app

# The kubelet does not create its cgroupRoot, and wants every controller in it.
printf '[Slice]\nCPUWeight=100\nMemoryAccounting=yes\n' >/etc/systemd/system/kubelet.slice
ln -s ../kubelet.slice /etc/systemd/system/multi-user.target.wants/
exec unshare --cgroup sh -ec "mount -t cgroup2 cgroup2 $cgroups; exec /sbin/init"
