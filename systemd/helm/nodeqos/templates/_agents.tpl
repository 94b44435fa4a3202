{{/* A value that 0.2.0 lacked is nil after helm upgrade --reuse-values, so none of those is read without a default. */}}

{{/* Not empty if some nodes enforce while the others stay on trial. A reset is for all nodes, so it ends that. */}}
{{- define "nodeqos.hasPools" }}
  {{- $on := .Values.enforceOn | default dict }}
  {{- if and $on.values (not $on.label) }}
    {{- fail "enforceOn.values needs enforceOn.label, the node label that names the pool" }}
  {{- end }}
  {{- if and $on.label (not (regexMatch "^([a-z0-9.-]+/)?[A-Za-z0-9][A-Za-z0-9_.-]*$" $on.label)) }}
    {{- fail (printf "enforceOn.label %q is no label's name; its values go into enforceOn.values" $on.label) }}
  {{- end }}
  {{- range $on.values }}
    {{- if not (regexMatch "^[A-Za-z0-9][A-Za-z0-9_.-]*$" (toString .)) }}
      {{- fail (printf "enforceOn.values has %q, which names no pool; write --set-json 'enforceOn.values=[\"a\",\"b\"]', or [] for none" (toString .)) }}
    {{- end }}
  {{- end }}
  {{- if and $on.values (ne .Values.mode "enforce") (not .Values.reset) }}true{{ end }}
{{- end }}

{{/* The name of the DaemonSet and service account whose agents enforce; empty if none does. */}}
{{- define "nodeqos.enforcer" }}
  {{- if include "nodeqos.hasPools" . }}nodeqos-enforce{{ else if eq .Values.mode "enforce" }}nodeqos{{ end }}
{{- end }}

{{/* The names of all DaemonSets and their service accounts, as a JSON list. */}}
{{- define "nodeqos.agents" }}
  {{- ternary (list "nodeqos") (list "nodeqos" "nodeqos-enforce") (empty (include "nodeqos.hasPools" .)) | toJson }}
{{- end }}

{{/* Selects the pods of all DaemonSets. */}}
{{- define "nodeqos.agentSelector" }}
  {{- if include "nodeqos.hasPools" . -}}
matchExpressions:
  - key: app.kubernetes.io/name
    operator: In
    values: {{ include "nodeqos.agents" . }}
  {{- else -}}
matchLabels:
  app.kubernetes.io/name: nodeqos
  {{- end }}
{{- end }}

{{/* The affinity of the DaemonSet .name. Each alternative in the values is narrowed to its pools, and excludes Fargate. */}}
{{- define "nodeqos.affinity" }}
  {{- $required := list (dict "key" "eks.amazonaws.com/compute-type" "operator" "NotIn" "values" (list "fargate")) }}
  {{- if include "nodeqos.hasPools" . }}
    {{- $on := .Values.enforceOn }}
    {{- $required = append $required (dict "key" $on.label "operator" (ternary "NotIn" "In" (eq .name "nodeqos")) "values" (toStrings $on.values)) }}
  {{- end }}
  {{- $affinity := deepCopy (.Values.affinity | default dict) }}
  {{- $ofNodes := $affinity.nodeAffinity | default dict }}
  {{- $terms := ($ofNodes.requiredDuringSchedulingIgnoredDuringExecution | default dict).nodeSelectorTerms | default (list (dict)) }}
  {{- range $terms }}
    {{- $_ := set . "matchExpressions" (concat (.matchExpressions | default list) $required) }}
  {{- end }}
  {{- $_ := set $ofNodes "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" $terms) }}
  {{- set $affinity "nodeAffinity" $ofNodes | toYaml }}
{{- end }}

{{/* In an upgrade with pools: not empty if some nodes may have enforced so far, and no longer do. */}}
{{- define "nodeqos.losesPools" }}
  {{- with lookup "apps/v1" "DaemonSet" .Release.Namespace "nodeqos-enforce" }}
    {{- $terms := .spec.template.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms }}
    {{- $before := last (first $terms).matchExpressions }}
    {{- $on := $.Values.enforceOn }}
    {{- range $before.values }}
      {{- if or (ne $before.key $on.label) (not (has . (toStrings $on.values))) }}true{{ end }}
    {{- end }}
  {{- else }}true{{ end }}
{{- end }}

{{/* The agents' tolerations. A taint of nodeqos must never keep out the agent that would remove it. */}}
{{- define "nodeqos.tolerations" }}
  {{- $tolerations := .Values.tolerations | default list }}
  {{- if not (has (dict "operator" "Exists") $tolerations) }}
    {{- range list "memory" "disk" "pid" }}
      {{- $tolerations = append $tolerations (dict "key" (printf "nodeqos.dev/%s-pressure" .) "operator" "Exists") }}
    {{- end }}
  {{- end }}
  {{- uniq $tolerations | toYaml }}
{{- end }}

{{/* Takes the context and the name of a map of strings. Gives the chart's own map merged over the global one, as JSON. */}}
{{- define "nodeqos.withGlobal" }}
  {{- $values := (first .).Values }}
  {{- $merged := dict }}
  {{- range list (get ($values.global | default dict) (last .)) (get $values (last .)) }}
    {{- range $key, $value := . | default dict }}{{ $_ := set $merged $key (toString $value) }}{{ end }}
  {{- end }}
  {{- toJson $merged }}
{{- end }}

{{/* The global pull secrets and the chart's own, as JSON. Parent charts list them either as names or as objects. */}}
{{- define "nodeqos.imagePullSecrets" }}
  {{- $secrets := list }}
  {{- range concat ((.Values.global | default dict).imagePullSecrets | default list) (.Values.imagePullSecrets | default list) }}
    {{- $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}
  {{- end }}
  {{- uniq $secrets | toJson }}
{{- end }}

{{/*
The labels of an object, as a key of its metadata. Takes the context and further maps, of which the later win. A label of the
values cannot displace the one that the selectors rest on.
*/}}
{{- define "nodeqos.labels" }}
  {{- $labels := omit (include "nodeqos.withGlobal" (list (first .) "commonLabels") | fromJson) "app.kubernetes.io/name" }}
  {{- range rest . }}{{ $labels = mergeOverwrite $labels (. | default dict) }}{{ end }}
  {{- with $labels }}
  labels:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- define "nodeqos.image" }}
  {{- $image := .Values.image }}
  {{- $repository := $image.repository }}
  {{- if regexMatch "://|:[^/]*$" $repository }}
    {{- fail "image.repository takes no scheme, tag or digest: write registry.example/nodeqos, and set image.tag or image.digest" }}
  {{- end }}
  {{- with (.Values.global | default dict).imageRegistry }}
    {{- /* The first part of a repository is a registry if it looks like a host. */}}
    {{- $repository = printf "%s/%s" (trimSuffix "/" .) (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "") }}
  {{- end }}
  {{- printf "%s:%s" $repository ($image.tag | default .Chart.AppVersion) }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "nodeqos.priorityClassName" }}
  {{- .Values.priorityClassName | default "system-node-critical" }}
{{- end }}
