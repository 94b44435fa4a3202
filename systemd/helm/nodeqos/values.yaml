# Unset or kubelet: the kubelet's own values and rules, by which nothing is written unless a factor or policy is configured.
# Recommended: leave it unset, and give config.memoryQos as in examples/helm-values.yaml.
# protect: gives all requests a memory.low, and evicts the pod that is growing, or less important pods in its place.
# profile: protect

# dry-run only logs what enforce would do.
mode: dry-run
# In dry-run, the nodes that enforce all the same: those whose label has one of these values.
enforceOn:
  label: ""
  values: []

# Where the kubelet's configuration is: kubeadm, eks, gke, aks, k3s or rke2. With other, the agent goes by the kubelet's flags
# and its Node. Empty: the platform that the cluster's version names, as all do but AKS, or else kubeadm.
platform: ""

image:
  repository: localhost/nodeqos
  # Defaults to the chart's appVersion.
  tag: ""
  # Such as sha256:…; it wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
global:
  # Replaces the registry of image.repository.
  imageRegistry: ""
  # A parent chart's global imagePullSecrets, commonLabels, podLabels and podAnnotations are added to this chart's own.

evict:
  # Whether to evict; unset, it does under profile protect. With false it has no role for it, and evicts nothing even while
  # the kubelet is away.
  # enabled: false
  # The hard threshold. Unset, profile protect derives it from the kubelet's and the node's size; without that profile it is
  # 300Mi. Keep it above the kubelet's (100Mi by default), or the kubelet is always first.
  # Leave it unset under protect: at a fixed threshold, pods that are not growing can be evicted too.
  # memoryAvailable: 1Gi
  # Delete a pod whose PodDisruptionBudget refuses its eviction.
  overrideBudgets: false

# Publish a nodeqos.dev/ condition and taint for each kind of pressure. Without this, an agent still taints its node to keep
# free the room that an eviction makes, unless config.api.taints is false.
conditions: false
# Restrict each agent's writes to its own Node and pods, if it may write at all. Needs Kubernetes 1.30.
# With false, the agents may taint only if conditions or config.api.taints is true.
ownNode: true
# Close the agent's port to all namespaces but those labelled nodeqos.dev/scrape=true.
networkPolicy: false
# Read statistics from the kubelet. The cluster's CA must have signed its certificate.
kubeletStats: false
# Restore every limit and continue in dry-run. Set it before uninstalling.
reset: false
# Run a Job that removes leftover taints and conditions once the agents lose the right to. With false, run nodeqos unmark yourself.
unmarkHook: true

# For the Prometheus operator.
monitoring:
  podMonitor: false
  alerts: false
  # Alerts to leave out, such as {NodeqosOomKills: true}.
  disabledAlerts: {}
  # The labels that your Prometheus selects them by.
  labels: {}

# Any other setting of nodeqos.yaml, such as {eviction: {protected: {namespaces: [monitoring]}}}. It wins over the profile.
config: {}

# Paths on the node, which have to exist: the kubelet's --config and --config-dir in place of the platform's, and its --root-dir.
kubeletConfig: ""
kubeletConfigDir: ""
kubeletRoot: /var/lib/kubelet

# With AppArmor, the runtime's default profile denies the PSI trigger: set {type: Unconfined}, or a Localhost profile.
appArmorProfile: {}
# With SELinux enforcing, container_t may write neither the state directory nor cgroups: set {type: spc_t}.
seLinuxOptions: {}

# No CPU limit: a throttled agent reacts late under pressure. The request covers the agent, and the limit also the commands that
# are run in its pod. For hundreds of pods, use 256Mi, 512Mi and a heap of 320.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 256Mi
heapMib: 128

nodeSelector:
  kubernetes.io/os: linux
# The agents tolerate nodeqos' own taints in any case.
tolerations:
  - operator: Exists
# Fargate nodes cannot run a DaemonSet, and are always excluded.
affinity: {}
priorityClassName: system-node-critical
# Or type: OnDelete. There is no surge, since a node has a single writer.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxUnavailable: 10%

# For every object, and for the pods alone: those of the agents and of the hook.
commonLabels: {}
podLabels: {}
podAnnotations: {}
extraVolumes: []
extraVolumeMounts: []
