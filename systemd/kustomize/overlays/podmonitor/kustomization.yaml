# For a cluster with the Prometheus operator; apply in addition to any other overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
resources:
  - podmonitor.yaml
