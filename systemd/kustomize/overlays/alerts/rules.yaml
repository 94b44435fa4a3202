# An alert that is listed twice is critical where the agent evicts, and a warning elsewhere.
# The chart's files/alerts.yaml and the overlay's rules.yaml are the same file.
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
          expr: nodeqos_trouble{part="blindness"} == 1 and on (job, instance) nodeqos_agent_info{evictions="on"}
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: The agent on {{ or $labels.node $labels.instance }} cannot read the memory or the pod list of its node
        - alert: NodeqosBlind
          expr: nodeqos_trouble{part="blindness"} == 1 unless on (job, instance) nodeqos_agent_info{evictions="on"}
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: The agent on {{ or $labels.node $labels.instance }} cannot read the memory or the pod list of its node
        - alert: NodeqosCannotEvict
          expr: nodeqos_trouble{part=~"evictor|refusals"} == 1 and on (job, instance) nodeqos_agent_info{evictions="on"}
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: A pod on {{ or $labels.node $labels.instance }} should be evicted, but the agent cannot evict it
        - alert: NodeqosCannotEvict
          expr: nodeqos_trouble{part=~"evictor|refusals"} == 1 unless on (job, instance) nodeqos_agent_info{evictions="on"}
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: A pod on {{ or $labels.node $labels.instance }} should be evicted, but the agent cannot evict it
        - alert: NodeqosEvictionsLimited
          expr: increase(nodeqos_evictions_limited_total[10m]) > 0
          labels:
            severity: warning
          annotations:
            summary: A rate limit or the stop file is blocking an eviction on {{ or $labels.node $labels.instance }}
        - alert: NodeqosConfigurationRejected
          expr: nodeqos_config_last_reload_successful == 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The configuration on {{ or $labels.node $labels.instance }} is invalid, so the agent may fail to restart
        # A replaced pod has a new instance, so the agent is identified by its node wherever the scrapes have that label.
        - alert: NodeqosDown
          expr: (up{job=~"(.+/)?nodeqos"} == 0 and on (node) last_over_time(nodeqos_agent_info{evictions="on",node!=""}[1d])) or (up{job=~"(.+/)?nodeqos"} == 0 and on (job, instance) last_over_time(nodeqos_agent_info{evictions="on",node=""}[1d]))
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: The agent on {{ or $labels.node $labels.instance }} is not responding, so its other alerts cannot fire
        - alert: NodeqosDown
          expr: up{job=~"(.+/)?nodeqos"} == 0 unless on (node) last_over_time(nodeqos_agent_info{evictions="on",node!=""}[1d]) unless on (job, instance) last_over_time(nodeqos_agent_info{evictions="on",node=""}[1d])
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The agent on {{ or $labels.node $labels.instance }} is not responding, so its other alerts cannot fire
        # A deleted pod is no longer a target, so NodeqosDown misses it. The comparison finds the nodes whose last agent was
        # enforcing, and kube-state-metrics says which of them are still in the cluster. Its series may have a label cluster that the
        # agent's lack, so they are matched by node alone. The alert keeps the labels of that last agent.
        - alert: NodeqosAgentMissing
          expr: |-
            max_over_time(timestamp(nodeqos_agent_info{mode="enforce",evictions="on"})[1d:1m])
              == on (cluster, node) group_left () max by (cluster, node) (max_over_time(timestamp(nodeqos_agent_info{node!=""})[1d:1m]))
              and on (node) last_over_time(kube_node_info[2m])
              unless on (cluster, node) (nodeqos_agent_info or up{job=~"(.+/)?nodeqos"})
          for: 10m
          labels:
            severity: critical
          annotations:
            summary: Node {{ $labels.node }} has lost its enforcing agent, so nothing maintains its memory protection; check that the DaemonSet still selects and tolerates the node, and look at its Events
        - alert: NodeqosAgentMissing
          expr: |-
            max_over_time(timestamp(nodeqos_agent_info{mode="enforce",evictions!="on"})[1d:1m])
              == on (cluster, node) group_left () max by (cluster, node) (max_over_time(timestamp(nodeqos_agent_info{node!=""})[1d:1m]))
              and on (node) last_over_time(kube_node_info[2m])
              unless on (cluster, node) (nodeqos_agent_info or up{job=~"(.+/)?nodeqos"})
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Node {{ $labels.node }} has lost its enforcing agent, so nothing maintains its memory protection; check that the DaemonSet still selects and tolerates the node, and look at its Events
        - alert: NodeqosEvictionsRefused
          expr: increase(nodeqos_evictions_total{outcome=~"refused|still-there"}[10m]) > 0
          labels:
            severity: warning
          annotations:
            summary: An eviction on {{ or $labels.node $labels.instance }} was refused, or the pod did not terminate
        - alert: NodeqosProtectionNotInForce
          expr: group without (state) (nodeqos_protection_verdict{state="not-in-force"} == 1 or nodeqos_memory_qos_protection_not_in_force > 0)
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: Memory protection is not in force on {{ or $labels.node $labels.instance }}; nodeqos status shows why
        # The range bridges a restart of the agent. A replaced pod has a new instance, which would make this another alert, so an
        # alert that is already firing keeps its labels. The cause is looked up for the same reason: it can change.
        - alert: NodeqosProtectionFails
          expr: |-
            group without (alertname, alertstate, severity) (ALERTS{alertname="NodeqosProtectionFails"})
              and ignoring (instance) last_over_time(nodeqos_container_memory_protection_failing[5m]) == 1
              or ignoring (instance) last_over_time(nodeqos_container_memory_protection_failing[5m]) == 1
          labels:
            severity: warning
          annotations:
            summary: >-
              Container {{ $labels.namespace }}/{{ $labels.pod }} ({{ $labels.container }}) on {{ or $labels.node $labels.instance }} lost page cache within its request and had to read it back;
              {{- $same := "" }}
              {{- range $name, $value := $labels }}
              {{- if not (eq $name "__name__" "instance") }}{{ $same = printf "%s%s=%q," $same $name $value }}{{ end }}
              {{- end }}
              {{- $cause := printf "nodeqos_container_memory_protection_failure_info{%s}" $same }}
              {{- with printf "%s or on () last_over_time(%s[5m])" $cause $cause | query }}
              likely cause: {{ first . | label "message" }}; remedy: {{ first . | label "remedy" }}
              {{- else }}
              nodeqos status on that node shows the likely cause
              {{- end }}
        - alert: NodeqosCannotKeepMemoryFree
          expr: count_over_time((group without (part, reason) (nodeqos_trouble{part="keep-free"} == 1 or nodeqos_keep_free_limited{reason!="little-cache"} or nodeqos_keep_free_actual_bytes < nodeqos_keep_free_goal_bytes / 2))[10m:30s]) >= 15
          labels:
            severity: warning
          annotations:
            summary: The agent on {{ or $labels.node $labels.instance }} cannot keep memory free, so protected pods can lose page cache; see the "Kept free" line of nodeqos doctor --all
        - alert: NodeqosDrift
          expr: increase(nodeqos_memory_qos_drifts_total[15m]) > 0
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: Another program on {{ or $labels.node $labels.instance }} keeps overwriting the agent's values
        - alert: NodeqosDriftNotRepaired
          expr: max_over_time(nodeqos_memory_qos_values{state="left_alone"}[5m]) > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: The agent on {{ or $labels.node $labels.instance }} has stopped repairing a value that another program keeps overwriting
        - alert: NodeqosThresholdAhead
          expr: nodeqos_threshold_time_left_seconds < 900
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: Node {{ or $labels.node $labels.instance }} is expected to reach an eviction threshold within 15 minutes
        - alert: NodeqosContainerStalled
          expr: rate(nodeqos_container_memory_stall_seconds_total[5m]) > 0.25
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Container {{ $labels.namespace }}/{{ $labels.pod }} ({{ $labels.container }}) on {{ or $labels.node $labels.instance }} spends over a quarter of its time waiting for memory; nodeqos explain shows why
        - alert: NodeqosOomKills
          expr: increase(nodeqos_oom_kills_total[10m]) > 0
          labels:
            severity: info
          annotations:
            summary: A process of a {{ $labels.qos_class }} pod on {{ or $labels.node $labels.instance }} was OOM-killed
