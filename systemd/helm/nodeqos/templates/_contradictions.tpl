{{/*
Warnings about an agent's values that contradict each other, one per line. They cannot be errors, because helm upgrade
--reuse-values leaves these combinations behind during an ordinary rollout. Takes the agent and the release's values. nodeqos check
reads them from an annotation of the DaemonSet.
*/}}
{{- define "nodeqos.valuesWarnings" }}
  {{- $top := last . }}
  {{- $warnings := list }}
  {{- with $pool := (first .).pool }}
    {{- $stated := get $top.pools $pool }}
    {{- if and $top.reset (or (eq (toString $stated.mode) "enforce") (eq (toString $stated.reset) "false")) }}
      {{- $warnings = append $warnings (printf "reset: true at the top level also resets pools.%s, whatever that pool states; to reset only some pools, move reset into them" $pool) }}
    {{- else if and $stated.reset (eq (toString $stated.mode) "enforce") }}
      {{- $warnings = append $warnings (printf "pools.%s: reset: true overrides mode: enforce, so this pool does not enforce; remove reset when you want to enforce again" $pool) }}
    {{- end }}
  {{- else }}
    {{- $on := $top.enforceOn | default dict }}
    {{- $enforces := eq $top.mode "enforce" }}
    {{- if and $top.reset (or $enforces $on.values) }}
      {{- $warnings = append $warnings (printf "reset: true overrides %s, so no node enforces; remove reset when you want to enforce again" (ternary "mode: enforce" "enforceOn" $enforces)) }}
    {{- end }}
    {{- if and $enforces $on.values }}
      {{- $warnings = append $warnings "mode: enforce applies to every node, so enforceOn has no effect; set mode: dry-run to enforce only on the labelled nodes, or remove enforceOn" }}
    {{- end }}
    {{- if and $on.label (not $on.values) }}
      {{- $warnings = append $warnings "enforceOn has a label but no values, so it selects no node; list the label's values in enforceOn.values, or remove enforceOn" }}
    {{- end }}
  {{- end }}
  {{- join "\n" $warnings }}
{{- end }}

{{/* Converts a Kubernetes quantity to bytes. The result is 0 for anything else, which is left for the API server to reject. */}}
{{- define "nodeqos.bytes" }}
  {{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
  {{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
  {{- mulf (trimSuffix $unit (toString .) | float64) (get $units $unit | default 0) }}
{{- end }}

{{/* Takes an agent's values, and says why it cannot work with them; empty if it can. */}}
{{- define "nodeqos.mistake" }}
  {{- $config := .config }}
  {{- $evictor := ($config.eviction | default dict).evictor | default "dry" }}
  {{- $surge := ((.updateStrategy | default dict).rollingUpdate | default dict).maxSurge | default 0 }}
  {{- $resources := .resources | default dict }}
  {{- $limit := ($resources.limits | default dict).memory }}
  {{- $request := ($resources.requests | default dict).memory }}
  {{- $limitBytes := include "nodeqos.bytes" $limit | float64 }}
  {{- if not (and .image.repository .heapMib .kubeletRoot) -}}
    image.repository, heapMib and kubeletRoot cannot be empty; give the empty key a value, or remove it to get the default
  {{- else if hasKey $config "mode" -}}
    set mode instead of config.mode: it also decides the roles and whether cgroups are writable
  {{- else if hasKey $config "profile" -}}
    set profile instead of config.profile
  {{- else if hasKey $config "listen" -}}
    remove config.listen: the probes need port 9477 on every address of the pod; networkPolicy=true closes that port to other pods
  {{- else if not (hasPrefix "/var/lib/nodeqos/" (printf "%v/" ($config.stateDir | default "/var/lib/nodeqos"))) -}}
    remove config.stateDir: the agent can write only in /var/lib/nodeqos
  {{- else if regexMatch "://|:[^/]*$" .image.repository -}}
    image.repository takes no scheme, tag or digest: write registry.example/nodeqos, and set image.tag or image.digest
  {{- else if not (has (toString $surge) (list "0" "0%")) -}}
    remove updateStrategy.rollingUpdate.maxSurge: a new agent cannot start before the node's old one has stopped
  {{- else if and .evict.trial (ne $evictor "dry") -}}
    evict.trial only logs evictions, but config.eviction.evictor: {{ $evictor }} would carry them out; remove one of them
  {{- else if and (gt $limitBytes 0.0) (lt $limitBytes 1e8) -}}
    resources.limits.memory is {{ $limit }}, but the agent uses about 100 MB and would be OOM-killed; set it to 256Mi or more
  {{- else if and (gt $limitBytes 0.0) (gt (include "nodeqos.bytes" $request | float64) $limitBytes) -}}
    resources.requests.memory is {{ $request }}, which is above the limit of {{ $limit }}; raise resources.limits.memory
  {{- end }}
{{- end }}
