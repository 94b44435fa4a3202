apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-pods-reader
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # Its capacity and allocatable show whether the kubelet's configuration was read right.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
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
    namespace: nodeqos
