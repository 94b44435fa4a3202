{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nodeqos
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list .) }}
spec:
  podSelector:
    {{- include "nodeqos.agentSelector" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              nodeqos.dev/scrape: "true"
      ports:
        - protocol: TCP
          port: 9477
{{- end }}
