#!/bin/bash
# freezing.sh STEP [ARGUMENT...]: the steps of freezing.test.ts that take place in the machine.
set -euo pipefail
[[ -e /host/kubelet.json ]] || { echo "this runs only in the test machine" >&2; exit 1; }
shopt -s nullglob
notes=/run/leaks pods=/sys/fs/cgroup/kubepods.slice

prepare() {
  mkdir -p $notes
  mkfifo $notes/.never
  cp $pods/memory.max $notes/.allocatable
  # Free pages on per-CPU lists are missing from MemAvailable.
  echo 1000 >/proc/sys/vm/percpu_pagelist_high_fraction
}

# Without a new process, which takes long here.
nap() { read -r -t "$1" <>$notes/.never || true; }

# fill MIB: holds memory outside any pod, so that this much is available.
fill() {
  local key kib _
  while read -r key kib _ && [[ $key != MemAvailable: ]]; do :; done </proc/meminfo
  : >>/ballast/taken
  local had=$(($(stat -c %s /ballast/taken) >> 20))
  local wanted=$((had + kib / 1024 - $1))
  if ((wanted > had)); then fallocate -l ${wanted}M /ballast/taken; else truncate -s $((wanted > 0 ? wanted : 0))M /ballast/taken; fi
}

# leak STEP_MIB PAUSE_SECONDS MORE_MIB POD...
leak() {
  for pod in "${@:4}"; do echo "$1 $2 $3" >"$notes/$pod.go"; done
}

# make_hog POD MIB: this is the pod that grows in each fall.
make_hog() {
  echo "$1" >$notes/.hog
  leak "$2" 0 "$2" "$1"
  until [[ -e $notes/$1.full ]]; do nap 0.1; done
}

# squeeze MIB: leaves the pods this much. To the agent that is a fall of memory whose speed does not depend on the host's load.
squeeze() {
  read -r used <$pods/memory.current
  limit=$((used + ($1 << 20)))
  echo "$limit" >$pods/memory.max
}

# fall THRESHOLD_MIB: the agent finds the pods a little above the threshold, and then sees the hog grow through it.
fall() {
  threshold=$1
  read -r hog <$notes/.hog
  leak 8 0 0 "$hog"
  nap 0.5
  squeeze $((threshold + 120))
  nap 2
  leak 8 0.05 240 "$hog"
}

unsqueeze() {
  read -r allocatable <$notes/.allocatable
  echo "$allocatable" >$pods/memory.max
}

# Prints the cgroups of the pods that are frozen.
frozen() {
  local file value
  for file in "$pods"/*/*/cgroup.freeze; do
    { read -r value <"$file"; } 2>/dev/null || continue
    [[ $value == 0 ]] || echo "${file%/*}"
  done
}

# After fall. Once the hog is well past the threshold, memory drops at a speed that does not depend on the host's load.
until_frozen() {
  for ((polls = 1; polls <= 2400; polls++)); do
    frozen >$notes/.frozen
    [[ ! -s $notes/.frozen ]] || return 0
    read -r used <$pods/memory.current
    if (((limit - used) >> 20 < threshold - 90)); then echo $((used + ((threshold - 300) << 20))) >$pods/memory.max; fi
    # The fall is repeated, since an agent that has just started or been refused may miss one, and the kubelet restores its limit.
    if ((polls % 300 == 0)); then unsqueeze && fall "$threshold"; fi
    nap 0.05
  done
  echo "no pod was frozen" >&2
  exit 1
}

# Only the agent in a pod reaches the API server through this proxy.
proxy=/sys/fs/cgroup/system.slice/kubernetes-service.service/cgroup.freeze
hang_api() { echo 1 >$proxy; }
free_api() { echo 0 >$proxy; }

find_agent() { agent=$(pgrep -of 'nodeqos(.mjs)? run'); }
signal_agent() { kill "-$1" "$agent"; }
# The next agent then has no pending eviction and no counts of the limits, either of which could keep it from freezing the pod again.
forget() { rm -f /var/lib/nodeqos/pending.json; }

# Several steps in one process, since a freeze lasts five seconds at most.
for step; do $step; done
