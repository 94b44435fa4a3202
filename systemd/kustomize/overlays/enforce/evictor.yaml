apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-evictor
rules:
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # To see whether an evicted pod is gone.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  # One Event per eviction; repeats update its count.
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
    namespace: nodeqos
