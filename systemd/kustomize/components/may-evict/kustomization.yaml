# Part of components/protect and components/evict: gives overlays/enforce the role and the evictor that it lacks. Add it
# yourself if a drop-in of your own turns evictions on. It adds no right to overlays/dry-run.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: evictor.yaml
    target:
      kind: ClusterRole
      name: nodeqos-evictor
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    literals:
      - 15-no-evictions.yaml={}
