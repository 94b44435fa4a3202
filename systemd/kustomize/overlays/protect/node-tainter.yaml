# For the taint that keeps replacements out of the room that an eviction makes. Grant it only together with
# components/own-node: without those policies, an agent could change any field of any Node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-node-tainter
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-node-tainter
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-node-tainter
subjects:
  - kind: ServiceAccount
    name: nodeqos
    namespace: nodeqos
