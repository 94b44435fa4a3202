{{- $agents := include "nodeqos.agents" . | fromJsonArray }}
{{- $enforcers := compact (list (include "nodeqos.enforcer" .)) }}
{{- $evicts := include "nodeqos.evicts" . }}
{{- /* Takes the context, the role's name, the accounts that get it, and its verbs by resource.group, in pairs. */}}
{{- define "nodeqos.role" }}
{{- $ := index . 0 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ index . 1 }}
  {{- include "nodeqos.labels" (list $) }}
rules:
  {{- range chunk 2 (index . 3) }}
  {{- $resource := splitList "." (first .) }}
  - apiGroups: [{{ rest $resource | join "." | quote }}]
    resources: [{{ first $resource }}]
    verbs: [{{ last . }}]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ index . 1 }}
  {{- include "nodeqos.labels" (list $) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ index . 1 }}
subjects:
  {{- range index . 2 }}
  - kind: ServiceAccount
    name: {{ . }}
    namespace: {{ $.Release.Namespace | quote }}
  {{- end }}
{{- end }}
{{- range $agents }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list $) }}
automountServiceAccountToken: false
{{- end }}
{{- include "nodeqos.role" (list . "nodeqos-pods-reader" $agents (list "pods" "list, watch" "nodes" "get")) }}
{{- if .Values.kubeletStats }}
  {{- include "nodeqos.role" (list . "nodeqos-kubelet-reader" $agents (list "nodes/stats" "get")) }}
{{- end }}
{{- /* Only agents that enforce may write anything. */}}
{{- if $enforcers }}
  {{- $evictions := ternary (list) (list "pods/eviction" "create" "pods" "get" "replicasets.apps" "get") (empty $evicts) }}
  {{- include "nodeqos.role" (list . "nodeqos-evictor" $enforcers (concat $evictions (list "events" "create, patch"))) }}
  {{- if .Values.conditions }}
    {{- include "nodeqos.role" (list . "nodeqos-node-marker" $enforcers (list "nodes" "get, patch" "nodes/status" "patch")) }}
  {{- else if include "nodeqos.mayTaint" . }}
    {{- include "nodeqos.role" (list . "nodeqos-node-tainter" $enforcers (list "nodes" "patch")) }}
  {{- end }}
  {{- if and (include "nodeqos.overridesBudgets" .) $evicts }}
    {{- include "nodeqos.role" (list . "nodeqos-pods-deleter" $enforcers (list "pods" "delete" "pods/status" "patch")) }}
  {{- end }}
{{- end }}
