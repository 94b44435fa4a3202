# Evicts beside the kubelet, and before it, below 300Mi. The profile protect does not need this: it derives its threshold.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../may-evict
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - 70-evict.yaml
