{{- $pods := dict }}
{{- range include "nodeqos.agents" . | fromJsonArray }}
{{- with merge . (omit $ "Values") }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "nodeqos.configMapName" . }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list .) }}
data:
  {{- include "nodeqos.dropIns" . }}
{{- /* Under OnDelete, pods outlive an upgrade. Helm would delete their ConfigMaps, so those stay in the release while mounted. */}}
{{- if eq (toString (.Values.updateStrategy | default dict).type) "OnDelete" }}
{{- if not $pods }}{{ $pods = lookup "v1" "Pod" .Release.Namespace "" }}{{ end }}
{{- range include "nodeqos.formerConfigMaps" (list . $pods) | fromJsonArray }}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .metadata.name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list $) }}
data:
  {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
