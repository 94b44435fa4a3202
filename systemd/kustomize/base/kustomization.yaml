# The agent on every Linux node of a cluster, in dry-run: it says what it would do. Overlays say what it may do besides.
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
  # Every key is a drop-in of nodeqos.yaml. A changed one gives the ConfigMap another name, which rolls the agents over.
  - name: nodeqos
    files:
      - configuration/10-cluster.yaml
