# Runs the agent in dry-run on every Linux node. Overlays allow it to act.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
resources:
  - namespace.yaml
  - quota.yaml
  - service-account.yaml
  - pods-reader.yaml
  - daemonset.yaml
configMapGenerator:
  # Each key is a drop-in of nodeqos.yaml. A change renames the ConfigMap, which triggers a rollout.
  - name: nodeqos
    files:
      - configuration/10-cluster.yaml
