apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: nodeqos
  labels:
    app.kubernetes.io/name: nodeqos
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: nodeqos
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
      # A container's series are to name that container, not the agent's own.
      metricRelabelings:
        - sourceLabels: [__name__, exported_namespace]
          regex: nodeqos_container_.+;(.+)
          targetLabel: namespace
        - sourceLabels: [__name__, exported_pod]
          regex: nodeqos_container_.+;(.+)
          targetLabel: pod
        - sourceLabels: [__name__, exported_container]
          regex: nodeqos_container_.+;(.+)
          targetLabel: container
