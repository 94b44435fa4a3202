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
{{- $readers := list }}
{{- $statsReaders := list }}
{{- range include "nodeqos.agents" . | fromJsonArray }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list $) }}
automountServiceAccountToken: false
  {{- $readers = append $readers .name }}
  {{- if .Values.kubeletStats }}{{ $statsReaders = append $statsReaders .name }}{{ end }}
  {{- /* Only agents that enforce may write anything. Each pool has its own roles for that, so changing one affects no other. */}}
  {{- if .enforces }}
    {{- $prefix := ternary "nodeqos" .name (empty .pool) }}
    {{- $account := list .name }}
    {{- $evicts := include "nodeqos.evicts" . }}
    {{- $evictions := ternary (list) (list "pods/eviction" "create" "pods" "get" "replicasets.apps" "get") (empty $evicts) }}
    {{- include "nodeqos.role" (list $ (print $prefix "-evictor") $account (concat $evictions (list "events" "create, patch"))) }}
    {{- with include "nodeqos.markingRole" . }}
      {{- $rules := ternary (list "nodes" "get, patch" "nodes/status" "patch") (list "nodes" "patch") (eq . "node-marker") }}
      {{- include "nodeqos.role" (list $ (print $prefix "-" .) $account $rules) }}
    {{- end }}
    {{- if and (include "nodeqos.overridesBudgets" .) $evicts }}
      {{- include "nodeqos.role" (list $ (print $prefix "-pods-deleter") $account (list "pods" "delete" "pods/status" "patch")) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- include "nodeqos.role" (list . "nodeqos-pods-reader" $readers (list "pods" "list, watch" "nodes" "get")) }}
{{- with $statsReaders }}
  {{- include "nodeqos.role" (list $ "nodeqos-kubelet-reader" . (list "nodes/stats" "get")) }}
{{- end }}
