{{- $monitoring := .Values.monitoring | default dict }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: nodeqos
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list . (dict "app.kubernetes.io/name" "nodeqos") $monitoring.labels) }}
spec:
  selector:
    {{- include "nodeqos.agentSelector" . | nindent 4 }}
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
      # A container's series are to name that container, not the agent's own.
      metricRelabelings:
        - sourceLabels: [__name__, exported_namespace]
          regex: nodeqos_container_.+;(.+)
          targetLabel: namespace
        - sourceLabels: [__name__, exported_pod]
          regex: nodeqos_container_.+;(.+)
          targetLabel: pod
        - sourceLabels: [__name__, exported_container]
          regex: nodeqos_container_.+;(.+)
          targetLabel: container
{{- end }}
{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: nodeqos
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list . (dict "app.kubernetes.io/name" "nodeqos") $monitoring.labels) }}
spec:
  groups:
    - name: nodeqos
      {{- $disabled := $monitoring.disabledAlerts | default dict }}
      {{- $rules := list }}
      {{- range (first (.Files.Get "files/alerts.yaml" | fromYaml).spec.groups).rules }}
      {{- if not (get $disabled .alert) }}
      {{- $rules = append $rules . }}
      {{- end }}
      {{- end }}
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
