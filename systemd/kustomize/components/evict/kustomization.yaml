# With overlays/enforce: nodeqos evicts beside the kubelet, and before it. Add components/conditions too, whose taint keeps the
# successors of evicted pods off the node.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - 70-evict.yaml
