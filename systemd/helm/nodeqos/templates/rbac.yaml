apiVersion: v1
kind: ServiceAccount
metadata:
  name: nodeqos
  namespace: {{ .Release.Namespace | quote }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-pods-reader
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-pods-reader
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-pods-reader
subjects:
  - kind: ServiceAccount
    name: nodeqos
    namespace: {{ .Release.Namespace | quote }}
{{- if eq .Values.mode "enforce" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-evictor
rules:
  {{- if include "nodeqos.evicts" . }}
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get]
  {{- end }}
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-evictor
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-evictor
subjects:
  - kind: ServiceAccount
    name: nodeqos
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- if .Values.conditions }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-node-marker
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-node-marker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-node-marker
subjects:
  - kind: ServiceAccount
    name: nodeqos
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- if .Values.evict.overrideBudgets }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-pods-deleter
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-pods-deleter
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-pods-deleter
subjects:
  - kind: ServiceAccount
    name: nodeqos
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- if .Values.kubeletStats }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-kubelet-reader
rules:
  - apiGroups: [""]
    resources: [nodes/stats]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-kubelet-reader
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-kubelet-reader
subjects:
  - kind: ServiceAccount
    name: nodeqos
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
