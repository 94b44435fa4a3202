#!/bin/bash
# race-node.sh STEP [ARGUMENT...]: the steps of a race or a twin run that take place in the machine.
set -euo pipefail
[[ -e /host/kubelet.json ]] || { echo "this runs only in the test machine" >&2; exit 1; }
echo -1000 >/proc/self/oom_score_adj
shopt -s nullglob
notes=/run/race pods=/sys/fs/cgroup/kubepods.slice audit=/var/lib/nodeqos/audit.jsonl

prepare() {
  mkdir $notes
  mkfifo $notes/.go
  [[ ! -e /app/java.tar ]] || tar -xf /app/java.tar -C /
  systemd-run --quiet --property=StandardError=append:/run/hooks busybox httpd -f -vv -p 127.0.0.1:8080 -h $notes
  # Free pages on per-CPU lists are missing from MemAvailable: tens of MiB after a kill, which would shift the next start.
  echo 1000 >/proc/sys/vm/percpu_pagelist_high_fraction
  # The host provides a page when it is first written, which would slow the first leaks down.
  fill 400 >/dev/null
  dd if=/dev/zero of=/ballast/taken bs=1M count=$(($(stat -c %s /ballast/taken) >> 20)) conv=notrunc status=none
  # The import of an image is no part of a story.
  sync
}

# Debian's service, with its default settings.
earlyoom() {
  cd /app/packages
  cp --parents usr/bin/earlyoom etc/default/earlyoom /
  cp lib/systemd/system/earlyoom.service /etc/systemd/system/
  systemctl start earlyoom
}

multi_generational_lru() {
  echo y >/sys/kernel/mm/lru_gen/enabled
}

# fill MIB: holds memory outside any pod, so that this much is available. Prints how many MiB more it has taken.
fill() {
  local key kib _
  while read -r key kib _ && [[ $key != MemAvailable: ]]; do :; done </proc/meminfo
  : >>/ballast/taken
  local had=$(($(stat -c %s /ballast/taken) >> 20))
  local wanted=$((had + kib / 1024 - $1))
  if ((wanted > had)); then fallocate -l ${wanted}M /ballast/taken; else truncate -s $((wanted > 0 ? wanted : 0))M /ballast/taken; fi
  echo $((wanted - had))
}

# Prints the MiB that are left below the limit of kubepods.
room() {
  echo $((($(<$pods/memory.max) - $(<$pods/memory.current)) >> 20))
}

# Prints the MiB of the kubelet's memory.available, to which active page cache is used memory.
unused() {
  local key bytes total_kib _
  local -A stat
  read -r _ total_kib _ </proc/meminfo
  while read -r key bytes; do stat[$key]=$bytes; done </sys/fs/cgroup/memory.stat
  echo $(((total_kib * 1024 - stat[anon] - stat[file] + stat[inactive_file]) >> 20))
}

# noted WORD: prints the pods that have said so: `ready` when they have what they start with, `done` at their goal.
noted() {
  local file
  for file in "$notes"/*; do [[ $(<"$file") != *"$1"* ]] || echo "${file##*/}"; done
}

# tell POD WORD...: a line for a pod that reads its orders. It is lost on one that has ended.
tell() {
  echo "${*:2}" 1<>"$notes/.orders-$1"
}

# service MIB_PER_SECOND GOAL_MIB: grows outside the pods, until `finish`.
service() {
  systemd-run --quiet --collect --slice=system-growing.slice sh -c "echo | /app/loads container leak 0 $1 $2"
}

# hide MIB: from now on, holds this much kernel memory outside the pods.
hide() {
  [[ ! -e /sys/fs/cgroup/system.slice/hidden.service ]] || systemctl stop hidden
  (($1 > 0)) || return 0
  : >$notes/.hidden
  systemd-run --quiet --collect --unit=hidden -p OOMScoreAdjust=-1000 -p StandardOutput=file:$notes/.hidden /app/loads pipes "$1"
  until [[ -s $notes/.hidden ]]; do systemctl is-active --quiet hidden; done
}

# trace TIMEOUT_MS CONTAINER_ID...: lets the story take its course.
trace() {
  local timeout_ms=$1 cgroups=() id
  shift
  for id; do cgroups+=("$pods"/{*,*/*}/"cri-containerd-$id.scope"); done
  exec /app/loads trace $notes/.go $pods "$timeout_ms" "${cgroups[@]}"
}

# trace_until NOTE WORD POLL_SECONDS TIMEOUT_MS CONTAINER_ID...: the same in the background. Returns when the trace ends, or when
# the word is in the note, which is a pod's name or `.trace`.
trace_until() {
  local note=$1 word=$2 poll_seconds=$3 text='' idle _
  shift 3
  : >$notes/.trace
  trace "$@" >$notes/.trace &
  local tracer=$!
  echo $tracer >$notes/.tracer
  # A read that times out is a sleep that starts no process.
  exec {idle}<> <(:)
  while [[ -e /proc/$tracer/exe && $text != *"$word"* ]]; do
    read -r -t "$poll_seconds" -u "$idle" _ || read -r -d '' text <"$notes/$note" || true
  done
}

# Kills the agent, if there is one, as soon as the next such trace shows a frozen pod.
kill_agent_at_freeze() {
  local process words agent='' text='' idle _
  for process in /proc/[0-9]*; do
    if mapfile -d '' -t words 2>/dev/null <"$process/cmdline" && [[ ${words[*]} == *nodeqos*' run'* ]]; then agent=${process##*/}; fi
  done
  [[ $agent ]] || return 0
  : >$notes/.trace
  {
    exec {idle}<> <(:)
    while [[ -e /proc/$agent && -e $notes/.trace && $text != *frozen* ]]; do
      read -r -t 0.05 -u "$idle" _ || read -r -d '' text <$notes/.trace || true
    done
    [[ $text != *frozen* ]] || kill -KILL "$agent"
  } &>/dev/null &
}

# Prints that trace once it has ended.
whole_trace() {
  while [[ -e /proc/$(<$notes/.tracer)/exe ]]; do sleep 1; done
  cat $notes/.trace
}

# begin CONTAINER_ID...: the same for a story whose end the host decides.
begin() {
  trace 3600000 "$@" >$notes/.trace &
  echo $! >$notes/.tracer
}

# Prints the trace. It has ended by itself if all of its containers have.
finish() {
  kill "$(<$notes/.tracer)" 2>/dev/null || true
  cat $notes/.trace
  [[ ! -e /sys/fs/cgroup/system.slice/system-growing.slice ]] || systemctl stop system-growing.slice
}

forget() {
  rm -f "$notes"/*
}

# For a story with more OOM reports than the kernel's buffer may hold.
follow_kernel_log() {
  systemd-run --quiet -p OOMScoreAdjust=-1000 -p StandardOutput=append:/run/kmsg dmesg --follow-new
}

kernel_log() {
  if [[ -e /run/kmsg ]]; then cat /run/kmsg && : >/run/kmsg; else dmesg --read-clear; fi
}

# Prints what the kernel, the pods and nodeqos have noted since the last time.
evidence() {
  kernel_log | sed -n '/oom-kill:/{h; s/.*task_memcg=/oom /p; g; s/.*oom_memcg=\([^,]*\).*/limit \1/p}'
  for file in "$notes"/*; do
    while read -r line; do echo "note ${file##*/} $line"; done <"$file"
  done
  forget
  sed -n 's|.* url:/\(.*\)|note \1 preStop|p' /run/hooks && : >/run/hooks
  [[ ! -e $audit ]] || { sed 's/^/record /' $audit && : >$audit; }
  for file in /var/log/pods/nodeqos_*/*/*.log; do sed -E 's/^\S+ \S+ \S+/log/' "$file" && : >"$file"; done
}

"$@"
