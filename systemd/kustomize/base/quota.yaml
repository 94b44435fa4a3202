# Some clusters, such as GKE, admit pods of a critical priority class only to a namespace with a quota for it. The number is
# meant to be out of reach: there is one pod on each node.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: nodeqos-critical-pods
spec:
  hard:
    pods: 1M
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [system-node-critical]
