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
  # To find the Deployment of an evicted pod, which gets its Events too.
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
