# The profile protect. It does not change the mode: with overlays/dry-run, the log says what it would do.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../may-evict
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - 20-profile.yaml
