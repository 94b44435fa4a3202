# With overlays/protect: nodeqos evicts beside the kubelet, and before it. Without that profile, page cache counts as used and
# pods within their requests can be evicted for it. Add components/conditions too, whose taint keeps the successors of evicted
# pods off the node.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - 70-evict.yaml
