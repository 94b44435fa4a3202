apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-kubelet-reader
rules:
  # Kubelet authorisation: /stats is nodes/stats, and /pods nodes/pods since 1.33 (KEP-2862), nodes/proxy before.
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
    namespace: nodeqos
