{{/*
Warnings about values that contradict each other, one per line. They cannot be errors, because helm upgrade --reuse-values
leaves these combinations behind during an ordinary rollout. nodeqos check reads them from an annotation of the DaemonSet.
*/}}
{{- define "nodeqos.valuesWarnings" }}
  {{- $on := .Values.enforceOn | default dict }}
  {{- $enforces := eq .Values.mode "enforce" }}
  {{- $warnings := list }}
  {{- if and .Values.reset (or $enforces $on.values) }}
    {{- $warnings = append $warnings (printf "reset: true overrides %s, so no node enforces; remove reset when you want to enforce again" (ternary "mode: enforce" "enforceOn" $enforces)) }}
  {{- end }}
  {{- if and $enforces $on.values }}
    {{- $warnings = append $warnings "mode: enforce applies to every node, so enforceOn has no effect; set mode: dry-run to enforce only on the labelled nodes, or remove enforceOn" }}
  {{- end }}
  {{- if and $on.label (not $on.values) }}
    {{- $warnings = append $warnings "enforceOn has a label but no values, so it selects no node; list the label's values in enforceOn.values, or remove enforceOn" }}
  {{- end }}
  {{- join "\n" $warnings }}
{{- end }}

{{/* Converts a Kubernetes quantity to bytes. The result is 0 for anything else, which is left for the API server to reject. */}}
{{- define "nodeqos.bytes" }}
  {{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
  {{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
  {{- mulf (trimSuffix $unit (toString .) | float64) (get $units $unit | default 0) }}
{{- end }}

{{/* Fails on values that cannot work together. */}}
{{- define "nodeqos.rejectContradictions" }}
  {{- $evictor := (.Values.config.eviction | default dict).evictor | default "dry" }}
  {{- if and .Values.evict.trial (ne $evictor "dry") }}
    {{- fail (printf "evict.trial only logs evictions, but config.eviction.evictor: %s would carry them out; remove one of them" $evictor) }}
  {{- end }}
  {{- $resources := .Values.resources | default dict }}
  {{- $limit := ($resources.limits | default dict).memory }}
  {{- $request := ($resources.requests | default dict).memory }}
  {{- $limitBytes := include "nodeqos.bytes" $limit | float64 }}
  {{- if gt $limitBytes 0.0 }}
    {{- if lt $limitBytes 1e8 }}
      {{- fail (printf "resources.limits.memory is %v, but the agent uses about 100 MB and would be OOM-killed; set it to 256Mi or more" $limit) }}
    {{- end }}
    {{- if gt (include "nodeqos.bytes" $request | float64) $limitBytes }}
      {{- fail (printf "resources.requests.memory is %v, which is above the limit of %v; raise resources.limits.memory" $request $limit) }}
    {{- end }}
  {{- end }}
{{- end }}
