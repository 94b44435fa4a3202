# The Grafana dashboard, labelled for Grafana's dashboard sidecar; apply in addition to overlays/podmonitor.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
configMapGenerator:
  - name: nodeqos-dashboard
    files: [nodeqos.json]
    options:
      disableNameSuffixHash: true
      labels:
        app.kubernetes.io/name: nodeqos
        grafana_dashboard: "1"
