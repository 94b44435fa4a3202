#!/bin/bash
# [UNIT=NAME] start-kubelet.sh [FLAG...]. A stopped unit keeps its name and flags while the unit of nodeqos refers to it.
set -euo pipefail
[[ -e /host/kubelet.json ]] || { echo "this runs only in the test machine" >&2; exit 1; }
# Page faults and signals are slow on User-mode Linux, so Go programs are told to cause fewer.
systemd-run --quiet --setenv=GOGC=300 --setenv=GODEBUG=asyncpreemptoff=1 --property=TasksMax=infinity \
  --unit="${UNIT:-kubelet}" --property=StandardOutput=append:/run/kubelet.log \
  /k8s/kubelet --config=/var/lib/kubelet/config.yaml --kubeconfig=/host/kubeconfig --node-ip=10.0.2.100 "$@"
