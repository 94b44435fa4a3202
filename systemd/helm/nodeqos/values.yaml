# protect is recommended: it protects requests and evicts ahead of the kubelet and the OOM killer.
# Unset or kubelet: the kubelet's own values and rules, by which nothing is written unless a factor or policy is configured.
# profile: protect

# dry-run only logs what enforce would do.
mode: dry-run

image:
  repository: localhost/nodeqos
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

evict:
  # Whether to evict; unset, it does under profile protect. With false it has no role for it, and evicts nothing even while
  # the kubelet is away.
  # enabled: false
  # The hard threshold. Unset, profile protect derives it from the kubelet's and the node's size; without that profile it is
  # 300Mi. Keep it above the kubelet's (100Mi by default), or the kubelet is always first.
  # memoryAvailable: 1Gi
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
