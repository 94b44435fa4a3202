# Publishes nodeqos.dev/* conditions and taints on the Node, in enforce mode.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - node-marker.yaml
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - 60-conditions.yaml
