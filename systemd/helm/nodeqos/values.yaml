# protect is recommended: it protects requests, and throttles with relief. Unset or kubelet: the kubelet's own values and rules,
# by which nothing is written unless a factor or policy is configured.
# profile: protect

# dry-run only logs. enforce writes Memory QoS, and evicts if evict.enabled is set too.
mode: dry-run

image:
  repository: localhost/nodeqos
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

evict:
  # Evict alongside the kubelet, and before it; unset, evictions stay with the kubelet. Set profile: protect with it, or page
  # cache counts as used, and pods within their requests can be evicted for it.
  # enabled: true
  # The hard threshold, 300Mi if unset. Keep it above the kubelet's (100Mi by default), or each of the two takes a victim.
  # memoryAvailable: 300Mi
  # Delete a pod whose PodDisruptionBudget refuses its eviction.
  overrideBudgets: false

# Publish nodeqos.dev/ conditions and taints, which keep an evicted pod's successor off the node.
conditions: false
# Restrict each agent's writes to its own Node and pods, if it may write at all. Needs Kubernetes 1.30.
ownNode: true
# Close the agent's port to all namespaces but those labelled nodeqos.dev/scrape=true.
networkPolicy: false
# Read statistics from the kubelet. The cluster's CA must have signed its certificate.
kubeletStats: false
# Restore every limit and continue in dry-run. Set it before uninstalling.
reset: false

# For the Prometheus operator.
monitoring:
  podMonitor: false
  alerts: false
  # The labels that your Prometheus selects them by.
  labels: {}

# Any other setting of nodeqos.yaml, such as {eviction: {protected: {namespaces: [monitoring]}}}. It wins over the profile.
config: {}

# Paths on the node.
kubeletConfig: /var/lib/kubelet/config.yaml
kubeletRoot: /var/lib/kubelet

# With AppArmor, the runtime's default profile denies the PSI trigger: set {type: Unconfined}, or a Localhost profile.
appArmorProfile: {}
# With SELinux enforcing, container_t may write neither the state directory nor cgroups: set {type: spc_t}.
seLinuxOptions: {}

# No CPU limit: a throttled agent reacts late under pressure. For hundreds of pods, use 512Mi and a heap of 320.
resources:
  requests:
    cpu: 50m
    memory: 256Mi
  limits:
    memory: 256Mi
heapMib: 128

nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - operator: Exists
affinity: {}
