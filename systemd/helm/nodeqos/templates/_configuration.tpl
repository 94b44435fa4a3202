{{/* Drop-ins of nodeqos.yaml; later names win. */}}
{{- define "nodeqos.dropIns" }}
  10-cluster.yaml: |
    pods:
      source: api
    listen: 0.0.0.0:9477
    page:
      listen: 127.0.0.1:9478
  {{- with .Values.profile }}
  20-profile.yaml: |
    profile: {{ . }}
  {{- end }}
  {{- if eq .Values.mode "enforce" }}
  50-enforce.yaml: |
    mode: enforce
  {{- end }}
  {{- if .Values.conditions }}
  60-conditions.yaml: |
    api:
      conditions: true
      taints: true
  {{- end }}
  {{- if .Values.evict.enabled }}
  70-evict.yaml: |
    eviction:
      alongsideKubelet: act
      thresholds:
        hard:
          memory.available: {{ .Values.evict.memoryAvailable | default "300Mi" | quote }}
  {{- end }}
  {{- if .Values.evict.overrideBudgets }}
  75-override-budgets.yaml: |
    eviction:
      budgetRefused: delete
  {{- end }}
  {{- with .Values.config }}
  80-own.yaml: {{ toJson . | quote }}
  {{- end }}
  {{- if .Values.reset }}
  zz-reset.yaml: |
    mode: dry-run
  {{- end }}
{{- end }}

{{/* Agents reload a changed ConfigMap all at once. A new name makes the change a rolling update instead. */}}
{{- define "nodeqos.configMapName" -}}
nodeqos-{{ include "nodeqos.dropIns" . | sha256sum | trunc 10 }}
{{- end }}
