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
            summary: The configuration on disk is invalid, so the next start may fail
        - alert: NodeqosDown
          expr: up{job=~"(.+/)?nodeqos"} == 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: The agent does not answer, so its other alerts cannot fire
        - alert: NodeqosEvictionsRefused
          expr: increase(nodeqos_evictions_total{outcome=~"refused|still-there"}[10m]) > 0
          labels:
            severity: warning
          annotations:
            summary: An eviction was refused, or the pod did not terminate
        - alert: NodeqosProtectionNotInForce
          expr: nodeqos_memory_qos_protection_not_in_force > 0
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: Pods lack the memory protection that is planned for them; nodeqos status gives the cause
        - alert: NodeqosProtectionFails
          expr: rate(nodeqos_container_memory_reread_bytes_total{cause="within-request"}[5m]) > 100000 and ignoring (cause) nodeqos_container_memory_protected == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: A protected container keeps rereading page cache within its request; first check the warnings of nodeqos doctor on its node
        - alert: NodeqosCannotKeepMemoryFree
          expr: group without (part, reason) (nodeqos_trouble{part="keep-free"} == 1 or nodeqos_keep_free_limited{reason!="little-cache"} or nodeqos_keep_free_actual_bytes < nodeqos_keep_free_goal_bytes / 2)
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The agent cannot keep memory free, so protected pods can lose page cache; first check the line Kept free in nodeqos doctor
        - alert: NodeqosDrift
          expr: increase(nodeqos_memory_qos_drifts_total[15m]) > 0
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: Another writer keeps changing limits that the agent repairs
        - alert: NodeqosDriftNotRepaired
          expr: max_over_time(nodeqos_memory_qos_values{state="left_alone"}[5m]) > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: The agent has paused repairs of a limit that another writer keeps changing
        - alert: NodeqosThresholdAhead
          expr: nodeqos_threshold_time_left_seconds < 900
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: A threshold will be reached within 15 minutes
        - alert: NodeqosContainerStalled
          expr: rate(nodeqos_container_memory_stall_seconds_total[5m]) > 0.25
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A container waits for memory a quarter of the time or more; nodeqos explain shows why
        - alert: NodeqosOomKills
          expr: increase(nodeqos_oom_kills_total[10m]) > 0
          labels:
            severity: info
          annotations:
            summary: The OOM killer killed a process of a pod
