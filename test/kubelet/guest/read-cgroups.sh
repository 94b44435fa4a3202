#!/bin/bash
# Prints `CGROUP/FILE:VALUE` for the memory files at and below kubepods, and the oom_score_adj of each cgroup's first process.
cd /sys/fs/cgroup || exit 1
shopt -s nullglob
roots=(kubepods* kubelet.slice/kubelet-kubepods*)
grep -r --include=memory.{min,low,high,max} . "${roots[@]}"
grep -r --max-count=1 --include=cgroup.procs . "${roots[@]}" | while IFS=: read -r file pid; do
  read -r score <"/proc/$pid/oom_score_adj" && echo "${file%/*}/oom_score_adj:$score"
done
exit 0
