# The default profile, kubelet, uses the kubelet's own values and rules. It writes nothing unless you configure a throttling
# factor or a reservation policy. We recommend that you leave the profile unset, and set config.memoryQos as in
# examples/helm-values.yaml.
# The profile protect gives every memory request a memory.low. In a shortage, it evicts the pod that is growing, or less important
# pods in its place.
# profile: protect

# In dry-run, the agents only log what they would do. Set this to enforce to let them act.
mode: dry-run

# The node label that names a node's pool, such as karpenter.sh/nodepool.
poolLabel: ""
# Each pool gets its own DaemonSet, nodeqos-NAME. A pool can state any value that concerns its agents, and inherits the rest from
# this level. All other nodes run the DaemonSet nodeqos.
pools: {}
#   postgres:
#     values: [pg, pg-large]    # the values of poolLabel that the pool selects; the default is the pool's name
#     mode: enforce
#     resources: {requests: {cpu: 200m}}

# Nodes on which this label has one of these values run in enforce mode, while the other nodes stay in dry-run. This cannot be
# combined with pools.
enforceOn:
  label: ""
  values: []

# Determines where the agent looks for the kubelet's configuration: kubeadm, eks, gke, aks, k3s or rke2. With other, the agent
# relies on the kubelet's flags and the Node object. If this is empty, the chart detects the platform from the cluster's version,
# and falls back to kubeadm. AKS cannot be detected, so set it yourself.
platform: ""

image:
  repository: localhost/nodeqos
  # Defaults to the chart's appVersion.
  tag: ""
  # A digest such as sha256:…, which takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
global:
  # Replaces the registry of image.repository.
  imageRegistry: ""
  # A parent chart's global imagePullSecrets, commonLabels, podLabels and podAnnotations are added to this chart's own.

evict:
  # Whether the agent evicts pods. If this is unset, it evicts with the profile protect. If it is false, the agent gets no
  # permission to evict, and evicts nothing even while the kubelet is down.
  # enabled: false
  # The hard memory threshold. If this is unset, the profile protect derives it from the kubelet's threshold and the node's size,
  # and the default profile uses 300Mi. Keep it above the kubelet's threshold (100Mi by default), or the kubelet will always evict
  # first.
  # Leave it unset with protect, because at a fixed threshold, pods that are not growing can be evicted too.
  # memoryAvailable: 1Gi
  # Only log the evictions that the agent would make. The agent then gets no permission to evict.
  trial: false
  # Delete a pod whose PodDisruptionBudget refuses its eviction.
  overrideBudgets: false

# Publish a condition and a taint under nodeqos.dev/ for each kind of pressure. Even without this, an agent taints its node to
# keep new pods from taking the memory that an eviction has freed, unless config.api.taints is false.
conditions: false
# Restrict each agent that has write permissions to its own Node and that Node's pods. This needs Kubernetes 1.30.
# If it is false, the agents may set taints only if conditions or config.api.taints is true.
ownNode: true
# Allow only namespaces labelled nodeqos.dev/scrape=true to reach the agent's port.
networkPolicy: false
# Read statistics from the kubelet. The kubelet's certificate must be signed by the cluster's CA.
kubeletStats: false
# Restore every original value, and then continue in dry-run. Set this before you uninstall. At this level, it also resets every
# pool.
reset: false
# Run a Job that removes leftover taints and conditions when the agents lose the permission to do so themselves, for example after
# an uninstall. If you turn this off, run nodeqos unmark yourself.
unmarkHook: true

# Create a PodMonitor and alerts for the Prometheus operator.
monitoring:
  podMonitor: false
  alerts: false
  # Alerts to leave out, such as {NodeqosOomKills: true}.
  disabledAlerts: {}
  # The labels that your Prometheus uses to select the PodMonitor and the alerts.
  labels: {}

# Any other settings for nodeqos.yaml, such as {eviction: {protected: {namespaces: [monitoring]}}}. They override the profile.
config: {}

# The kubelet's --config, --config-dir and --root-dir. These paths must exist on the node. If the first two are empty, the chart
# uses the platform's paths.
kubeletConfig: ""
kubeletConfigDir: ""
kubeletRoot: /var/lib/kubelet

# With AppArmor, the runtime's default profile keeps the agent from setting a PSI trigger. To allow that, set {type: Unconfined},
# or use a Localhost profile.
appArmorProfile: {}
# If SELinux is enforcing, the default type container_t cannot write to the state directory or to cgroups. Set {type: spc_t}.
seLinuxOptions: {}

# There is no CPU limit, because a throttled agent would react late under pressure. The memory request covers the agent, and the
# memory limit also leaves room for commands that you run in its pod. On nodes with hundreds of pods, request 256Mi, set the limit
# to 512Mi, and set heapMib to 320.
# If all of a node's CPUs can be busy, request 200m of CPU, as examples/helm-values.yaml does. The default is lower so that an
# upgrade does not preempt pods on full nodes.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 256Mi
heapMib: 128

nodeSelector:
  kubernetes.io/os: linux
# The agents always tolerate nodeqos' own taints, even if you replace this list.
tolerations:
  - operator: Exists
# Fargate nodes cannot run a DaemonSet, and are always excluded.
affinity: {}
priorityClassName: system-node-critical
# The type can also be OnDelete. Surge updates are not supported, because only one agent can write on a node.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxUnavailable: 10%

# commonLabels are added to every object. podLabels and podAnnotations are added only to the pods of the agents and of the hook.
commonLabels: {}
podLabels: {}
podAnnotations: {}
extraVolumes: []
extraVolumeMounts: []
