{{- if hasKey .Values.config "mode" }}
{{- fail "set mode instead of config.mode: it also decides the roles and whether cgroups are writable" }}
{{- end }}
{{- if hasKey .Values.config "profile" }}
{{- fail "set profile instead of config.profile" }}
{{- end }}
{{- if hasKey .Values.config "listen" }}
{{- fail "remove config.listen: the probes need port 9477 on every address of the pod; networkPolicy=true closes that port to other pods" }}
{{- end }}
{{- if not (hasPrefix "/var/lib/nodeqos/" (printf "%v/" (.Values.config.stateDir | default "/var/lib/nodeqos"))) }}
{{- fail "remove config.stateDir: the agent can write only in /var/lib/nodeqos" }}
{{- end }}
{{- range include "nodeqos.agents" . | fromJsonArray }}
{{- with set (omit $ "name") "name" . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "nodeqos.configMapName" . }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list .) }}
data:
  {{- include "nodeqos.dropIns" . }}
{{- end }}
{{- end }}
{{- /* Under OnDelete, pods outlive an upgrade. Helm would delete their ConfigMaps, so those stay in the release while mounted. */}}
{{- if eq (toString (.Values.updateStrategy | default dict).type) "OnDelete" }}
{{- range include "nodeqos.formerConfigMaps" . | fromJsonArray }}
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
