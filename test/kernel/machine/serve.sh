# shellcheck shell=bash
# Runs in the machine, in the shell of busybox, and serves the host on the second serial line.
export HOME=/root NO_COLOR=1
cd /root || exit 1
exec 3<>/dev/ttyS1
stty raw -echo <&3

# An empty line every two seconds shows that the kernel is alive. It starts no process, since some tests count PIDs.
mkfifo /run/never
(
  echo -1000 >/proc/self/oom_score_adj
  while echo >&3; do read -r -t 2 _; done <>/run/never
) &

read -r arguments </proc/cmdline
for argument in $arguments; do
  case $argument in
    guest.cases=*) cases=${argument#*=} ;;
    guest.shared=*) mkdir -p /host && mount -t hostfs -o "${argument#*=}" none /host ;;
    guest.modules=*) mkdir -p /lib/modules && mount -t hostfs -o "ro,${argument#*=}" none /lib/modules ;;
  esac
done

if [ -n "$cases" ]; then
  # The cases run in qemu too, whose kernels come without the module for overlayfs.
  [ -d /etc/containerd ] && sed -i 's/"overlayfs"/"native"/' /etc/containerd/config.toml
  # Page faults and compilers are expensive here, and the cases compute little.
  /opt/guest/node --no-warnings --no-opt --max-semi-space-size=1 "$cases" </dev/ttyS1 3>&-
  echo "the cases exited with $?"
  exec busybox poweroff -f
fi

echo ready >&3
while read -r _ id <&3; do
  (
    echo 0 >/proc/self/oom_score_adj
    /bin/bash -e "/host/.jobs/$id.sh" >"/run/job-$id.out" 2>"/run/job-$id.err" </dev/null 3>&-
    status=$?
    mv "/run/job-$id.out" "/run/job-$id.err" /host/.jobs/
    echo "$id $status" >&3
  ) &
done
