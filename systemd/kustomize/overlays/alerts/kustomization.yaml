# Alerts for the Prometheus operator; apply in addition to overlays/podmonitor.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
resources:
  - rules.yaml
