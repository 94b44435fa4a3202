apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-evictor
# components/protect and components/evict add the right to evict.
rules:
  # Repeats update an Event's count.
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
