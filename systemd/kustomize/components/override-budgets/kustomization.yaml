# With components/evict: a pod whose PodDisruptionBudget refuses its eviction is deleted, as the kubelet ignores budgets too.
# This lets the account delete any pod of the cluster, unless components/own-node restricts it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - pods-deleter.yaml
configMapGenerator:
  - name: nodeqos
    namespace: nodeqos
    behavior: merge
    files:
      - 75-override-budgets.yaml
