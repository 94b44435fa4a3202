{{- $classes := list }}
{{- range include "nodeqos.agents" . | fromJsonArray }}
  {{- $class := include "nodeqos.priorityClassName" . }}
  {{- if hasPrefix "system-" $class }}{{ $classes = append $classes $class }}{{ end }}
{{- end }}
{{- if $classes }}
apiVersion: v1
kind: ResourceQuota
metadata:
  name: nodeqos-critical-pods
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list .) }}
spec:
  hard:
    pods: 1M
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: {{ uniq $classes | toJson }}
{{- end }}
