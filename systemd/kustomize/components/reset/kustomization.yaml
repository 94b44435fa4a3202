# Before nodeqos is removed: each node restores every value that it wrote, once, and is in dry-run afterwards. When the DaemonSet
# has rolled over, all nodes have done so. Added to a kustomization of your own, it keeps your image and volumes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: daemonset.yaml
    target:
      kind: DaemonSet
      name: nodeqos
# For an image that a layer below has already changed.
replacements:
  - source:
      kind: DaemonSet
      name: nodeqos
      fieldPath: spec.template.spec.containers.[name=nodeqos].image
    targets:
      - select:
          kind: DaemonSet
          name: nodeqos
        fieldPaths:
          - spec.template.spec.initContainers.[name=reset].image
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - zz-reset.yaml
