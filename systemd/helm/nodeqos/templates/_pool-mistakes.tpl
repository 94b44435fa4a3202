{{/* Takes the name of a value and its text, and fails unless that is the key of a label. */}}
{{- define "nodeqos.rejectLabelKey" }}
  {{- if not (regexMatch "^([a-z0-9.-]+/)?[A-Za-z0-9][A-Za-z0-9_.-]*$" (last .)) }}
    {{- fail (printf "%s %q is no label's name; write only the part before the =, and list the label's values under values" (first .) (last .)) }}
  {{- end }}
{{- end }}

{{/* Takes the name of a list and the list, and fails unless each item is the value of a label. */}}
{{- define "nodeqos.rejectLabelValues" }}
  {{- $place := first . }}
  {{- range toStrings (last .) }}
    {{- if not (regexMatch "^[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?$" .) }}
      {{- fail (printf "%s has %q, which is no label's value; write a list such as [a, b], or --set-json '%s=[\"a\",\"b\"]'" $place . $place) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- define "nodeqos.rejectEnforceOnMistakes" }}
  {{- if and .values (not .label) }}
    {{- fail "enforceOn.values needs enforceOn.label, the node label that names the pool" }}
  {{- end }}
  {{- with .label }}{{ include "nodeqos.rejectLabelKey" (list "enforceOn.label" .) }}{{ end }}
  {{- with .values }}{{ include "nodeqos.rejectLabelValues" (list "enforceOn.values" .) }}{{ end }}
{{- end }}

{{- define "nodeqos.rejectPoolMistakes" }}
  {{- $first := keys .Values.pools | sortAlpha | first }}
  {{- $on := .Values.enforceOn | default dict }}
  {{- if or $on.label $on.values }}
    {{- fail (printf "pools.%s cannot be combined with enforceOn; remove enforceOn, and give its nodes a pool with mode: enforce" $first) }}
  {{- end }}
  {{- if not .Values.poolLabel }}
    {{- fail (printf "pools.%s needs poolLabel, the node label that names a node's pool, such as karpenter.sh/nodepool" $first) }}
  {{- end }}
  {{- include "nodeqos.rejectLabelKey" (list "poolLabel" .Values.poolLabel) }}
  {{- $owners := dict }}
  {{- range $pool, $stated := .Values.pools }}
    {{- $place := print "pools." $pool }}
    {{- if not (regexMatch "^[a-z0-9]([a-z0-9-]{0,53}[a-z0-9])?$" $pool) }}
      {{- fail (printf "%s: nodeqos-%s is no valid name for a DaemonSet and its label; name the pool with at most 55 lower-case letters, digits and inner hyphens, and list the label's value under values" $place $pool) }}
    {{- end }}
    {{- if eq $pool "unmark" }}
      {{- fail "pools.unmark: nodeqos-unmark is the name of the chart's hook; rename the pool, and list the label's value under values" }}
    {{- end }}
    {{- if kindIs "invalid" $stated }}
      {{- fail (printf "%s is null; write {} for a pool that inherits every value, or remove the pool" $place) }}
    {{- end }}
    {{- include "nodeqos.rejectNull" (list $place $stated) }}
    {{- range list "commonLabels" "enabled" "enforceOn" "global" "monitoring" "networkPolicy" "ownNode" "poolLabel" "pools" "unmarkHook" }}
      {{- if hasKey $stated . }}
        {{- fail (printf "%s.%s cannot differ by pool; set %s at the top level" $place . .) }}
      {{- end }}
    {{- end }}
    {{- include "nodeqos.rejectOverriddenValues" (list $place $stated ($.Values.config | default dict)) }}
    {{- $values := $stated.values | default (list $pool) }}
    {{- include "nodeqos.rejectLabelValues" (list (print $place ".values") $values) }}
    {{- range toStrings $values | uniq }}
      {{- if hasKey $owners . }}
        {{- fail (printf "%s and %s both select %s=%s, but a node can have only one agent; remove %s from the values of one of them" (get $owners .) $place $.Values.poolLabel . .) }}
      {{- end }}
      {{- $_ := set $owners . $place }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* Takes the name of a value and the value. Helm's versions and options disagree on whether a null reaches the chart at all. */}}
{{- define "nodeqos.rejectNull" }}
  {{- $place := first . }}
  {{- if kindIs "invalid" (last .) }}
    {{- fail (printf "%s is null, but a pool cannot remove an inherited value; state another value, or move it from the top level into the pools that need it" $place) }}
  {{- else if kindIs "map" (last .) }}
    {{- range $key, $value := last . }}{{ include "nodeqos.rejectNull" (list (print $place "." $key) $value) }}{{ end }}
  {{- end }}
{{- end }}

{{/*
Takes a pool's place, its own values and the top-level config. Settings in config win over the chart's other values, so an inherited
one would silently undo what the pool asks for. A pool that states the setting too has chosen that result.
*/}}
{{- define "nodeqos.rejectOverriddenValues" }}
  {{- $place := first . }}
  {{- $stated := index . 1 }}
  {{- $inherited := last . }}
  {{- $evict := $stated.evict | default dict }}
  {{- $threshold := $evict.memoryAvailable | default "" }}
  {{- /* The pool's value, whether it applies, the setting's path, and the settings that agree with the value. */}}
  {{- range list
    (list "evict.enabled" (eq (toString $evict.enabled) "true") "eviction enabled" "true")
    (list "evict.enabled" (eq (toString $evict.enabled) "true") "eviction alongsideKubelet" "act")
    (list "evict.enabled" (and (eq (toString $evict.enabled) "true") (not $evict.trial)) "eviction evictor" "auto api cri cgroup")
    (list "evict.enabled" (eq (toString $evict.enabled) "false") "eviction alongsideKubelet" "observe")
    (list "evict.enabled" (eq (toString $evict.enabled) "false") "eviction evictor" "dry")
    (list "evict.trial" (eq (toString $evict.trial) "true") "eviction evictor" "dry")
    (list "evict.trial" (and (eq (toString $evict.trial) "false") (ne (toString $evict.enabled) "false")) "eviction evictor" "auto api cri cgroup")
    (list "evict.memoryAvailable" $threshold "eviction thresholds hard memory.available" $threshold)
    (list "evict.overrideBudgets" (eq (toString $evict.overrideBudgets) "true") "eviction budgetRefused" "delete")
    (list "evict.overrideBudgets" (eq (toString $evict.overrideBudgets) "false") "eviction budgetRefused" "pass-over retry")
    (list "conditions" (eq (toString $stated.conditions) "true") "api conditions" "true")
    (list "conditions" (eq (toString $stated.conditions) "true") "api taints" "true")
    (list "conditions" (eq (toString $stated.conditions) "false") "api conditions" "false")
  }}
    {{- $path := splitList " " (index . 2) }}
    {{- $setting := include "nodeqos.textAt" (list $inherited $path) }}
    {{- $isRestated := include "nodeqos.textAt" (list $stated (prepend $path "config")) }}
    {{- if and (index . 1) $setting (not $isRestated) (not (has $setting (splitList " " (last .)))) }}
      {{- fail (printf "%s.%s would be overridden by config.%s: %s, which the pool inherits; state that setting in %s.config too, or remove it from the top level" $place (first .) (join "." $path) $setting $place) }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* Takes a map and a list of keys. Gives the value at that path as text; empty if there is none. */}}
{{- define "nodeqos.textAt" }}
  {{- $value := first . }}
  {{- range last . }}{{ $value = get ($value | default dict) . }}{{ end }}
  {{- if not (kindIs "invalid" $value) }}{{ $value }}{{ end }}
{{- end }}
