#!/bin/bash
# watch-limits.sh FILE...: prints "MICROSECONDS FILE VALUE" for every change, fifty times a second at most. It starts no process,
# which would be slow here, and shares nothing with the agent's own watch.
declare -A last
exec {never}<> <(:)
while true; do
  for file in "$@"; do
    read -r value 2>/dev/null <"$file" || value=gone
    [[ $value == "${last[$file]:-}" ]] || echo "${EPOCHREALTIME/./} $file $value"
    last[$file]=$value
  done
  read -r -t 0.02 -u "$never"
done
