apiVersion: v1
kind: ResourceQuota
metadata:
  name: nodeqos-critical-pods
  namespace: {{ .Release.Namespace | quote }}
spec:
  hard:
    pods: 1M
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [system-node-critical]
