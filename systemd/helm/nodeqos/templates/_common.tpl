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
  {{- with (.Values.global | default dict).imageRegistry }}
    {{- /* The first part of a repository is a registry if it looks like a host. */}}
    {{- $repository = printf "%s/%s" (trimSuffix "/" .) (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "") }}
  {{- end }}
  {{- printf "%s:%s" $repository ($image.tag | default .Chart.AppVersion) }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "nodeqos.priorityClassName" }}
  {{- .Values.priorityClassName | default "system-node-critical" }}
{{- end }}
