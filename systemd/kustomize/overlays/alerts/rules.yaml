apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: nodeqos
  labels:
    app.kubernetes.io/name: nodeqos
spec:
  groups:
    - name: nodeqos
      rules:
        - alert: NodeqosBlind
          expr: nodeqos_trouble{part="blindness"} == 1
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: The agent cannot observe its node, which is not protected
        - alert: NodeqosCannotEvict
          expr: nodeqos_trouble{part=~"evictor|refusals"} == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: A pod should be evicted and cannot be
        - alert: NodeqosEvictionsLimited
          expr: increase(nodeqos_evictions_limited_total[10m]) > 0
          labels:
            severity: warning
          annotations:
            summary: A rate limit or the stop file holds back an eviction
        - alert: NodeqosConfigurationRejected
          expr: nodeqos_config_last_reload_successful == 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The configuration on disk is invalid, so the next start will fail
        - alert: NodeqosOomKills
          expr: increase(nodeqos_oom_kills_total[10m]) > 0
          labels:
            severity: info
          annotations:
            summary: The OOM killer killed a process of a pod
