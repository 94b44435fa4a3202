{{/* A value that 0.2.0 lacked is nil after helm upgrade --reuse-values, so none of those is read without a default. */}}

{{/*
The agents of the release, one for each DaemonSet, as a JSON list. The first runs on the nodes that no other selects. Fails on
values that cannot work.

  name         the name of its DaemonSet and its service account
  pool         its key in pools; absent for an agent that is no pool's
  requirement  what the pool label of its nodes must be; absent if it is the only agent
  enforces     whether it may write
  Values       its values

To use an agent as the context of a template, add the rest to it: merge . (omit $ "Values").
*/}}
{{- define "nodeqos.agents" }}
  {{- $on := .Values.enforceOn | default dict }}
  {{- /* A key with nothing below it is null, for which Helm removes the default. */}}
  {{- $top := omit .Values "pools" }}
  {{- range list "config" "evict" "image" }}{{ $_ := set $top . (get $top . | default dict) }}{{ end }}
  {{- $others := dict "name" "nodeqos" "enforces" (eq .Values.mode "enforce") "Values" $top }}
  {{- with include "nodeqos.mistake" $top }}{{ fail . }}{{ end }}
  {{- $selected := list }}
  {{- if .Values.pools }}
    {{- include "nodeqos.rejectPoolMistakes" . }}
    {{- $_ := set $others "enforces" (and $others.enforces (not .Values.reset)) }}
    {{- range $pool, $stated := .Values.pools }}
      {{- $values := toJson $top | fromJson }}
      {{- include "nodeqos.overlay" (list $values (omit $stated "values")) }}
      {{- with include "nodeqos.mistake" $values }}{{ fail (printf "pools.%s: %s" $pool .) }}{{ end }}
      {{- $_ := set $values "reset" (or $.Values.reset $values.reset) }}
      {{- $enforces := and (eq $values.mode "enforce") (not $values.reset) }}
      {{- $requirement := dict "key" $.Values.poolLabel "operator" "In" "values" (toStrings ($stated.values | default (list $pool))) }}
      {{- $selected = append $selected (dict "name" (print "nodeqos-" $pool) "pool" $pool "requirement" $requirement "enforces" $enforces "Values" $values) }}
    {{- end }}
  {{- else }}
    {{- include "nodeqos.rejectEnforceOnMistakes" $on }}
    {{- if and $on.values (not $others.enforces) (not .Values.reset) }}
      {{- $requirement := dict "key" $on.label "operator" "In" "values" (toStrings $on.values) }}
      {{- $selected = list (dict "name" "nodeqos-enforce" "requirement" $requirement "enforces" true "Values" $top) }}
    {{- end }}
  {{- end }}
  {{- $taken := list }}
  {{- range $selected }}
    {{- $taken = concat $taken .requirement.values }}
    {{- $_ := set $others "requirement" (dict "key" .requirement.key "operator" "NotIn" "values" $taken) }}
  {{- end }}
  {{- prepend $selected $others | toJson }}
{{- end }}

{{/* Takes two maps, and changes the first: maps merge, and any other value of the second replaces, even false or an empty one. */}}
{{- define "nodeqos.overlay" }}
  {{- $base := first . }}
  {{- range $key, $value := last . }}
    {{- if and (kindIs "map" $value) (kindIs "map" (get $base $key)) }}
      {{- include "nodeqos.overlay" (list (get $base $key) $value) }}
    {{- else }}
      {{- $_ := set $base $key $value }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* The names of all agents, as a JSON list. */}}
{{- define "nodeqos.agentNames" }}
  {{- $names := list }}
  {{- range include "nodeqos.agents" . | fromJsonArray }}{{ $names = append $names .name }}{{ end }}
  {{- toJson $names }}
{{- end }}

{{/* Selects the pods of all agents. */}}
{{- define "nodeqos.agentSelector" }}
  {{- $names := include "nodeqos.agentNames" . }}
  {{- if rest (fromJsonArray $names) -}}
matchExpressions:
  - key: app.kubernetes.io/name
    operator: In
    values: {{ $names }}
  {{- else -}}
matchLabels:
  app.kubernetes.io/name: nodeqos
  {{- end }}
{{- end }}

{{/* An agent's affinity. Each alternative in the values excludes Fargate, and ends with the agent's requirement. */}}
{{- define "nodeqos.affinity" }}
  {{- $required := compact (list (dict "key" "eks.amazonaws.com/compute-type" "operator" "NotIn" "values" (list "fargate")) .requirement) }}
  {{- $affinity := deepCopy (.Values.affinity | default dict) }}
  {{- $ofNodes := $affinity.nodeAffinity | default dict }}
  {{- $terms := ($ofNodes.requiredDuringSchedulingIgnoredDuringExecution | default dict).nodeSelectorTerms | default (list (dict)) }}
  {{- range $terms }}
    {{- $_ := set . "matchExpressions" (concat (.matchExpressions | default list) $required) }}
  {{- end }}
  {{- $_ := set $ofNodes "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" $terms) }}
  {{- set $affinity "nodeAffinity" $ofNodes | toYaml }}
{{- end }}

{{/* An agent's tolerations. A taint of nodeqos must never keep out the agent that would remove it. */}}
{{- define "nodeqos.tolerations" }}
  {{- $tolerations := .Values.tolerations | default list }}
  {{- if not (has (dict "operator" "Exists") $tolerations) }}
    {{- range list "memory" "disk" "pid" }}
      {{- $tolerations = append $tolerations (dict "key" (printf "nodeqos.dev/%s-pressure" .) "operator" "Exists") }}
    {{- end }}
  {{- end }}
  {{- uniq $tolerations | toYaml }}
{{- end }}
