{{- $class := include "nodeqos.priorityClassName" . }}
{{- if hasPrefix "system-" $class }}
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
        values: [{{ $class }}]
{{- end }}
