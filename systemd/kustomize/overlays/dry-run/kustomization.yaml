# No writes and no evictions: kubectl logs, /state and /metrics show what would happen.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
