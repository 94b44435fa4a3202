apiVersion: v1
kind: Namespace
metadata:
  name: nodeqos
  labels:
    # For hostPID and hostPath volumes; the container itself is not privileged.
    pod-security.kubernetes.io/enforce: privileged
    # Else a cluster whose default is stricter warns at every apply.
    pod-security.kubernetes.io/warn: privileged
    pod-security.kubernetes.io/audit: privileged
