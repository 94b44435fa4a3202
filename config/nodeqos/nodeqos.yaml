# Configuration of nodeqos. To let the agent act, uncomment the key mode below, and set it to enforce.
#
# Any key that you set overrides the profile, so all keys in this file are commented out. A key behind one # shows its default
# under the profile kubelet. A key behind a second # has no default, and shows an example. To set a key, uncomment both the
# key and its section.
#
# This file is /etc/nodeqos/nodeqos.yaml. Drop-ins in /etc/nodeqos/nodeqos.yaml.d/*.yaml are merged into it in name order.
# `nodeqos check` validates the configuration, and with --all it shows the effective settings.
apiVersion: nodeqos.dev/v1alpha1
kind: NodeQosConfiguration

# The profile selects the defaults of all other keys. The default profile, kubelet, uses the kubelet's own values and rules.
# Under protect, all requests get memory.low, and nodeqos evicts the pod that is growing, or less important pods in its place.
#profile: protect

# In dry-run, the agent only reports what it would do. In enforce, it acts. An option on the command line takes precedence.
#mode: dry-run

# The kubelet's --config and --config-dir.
#kubeletConfiguration:
#  file: /var/lib/kubelet/config.yaml
#  # dropInDir: /etc/kubernetes/kubelet.conf.d

#pods:
#  # Where the pod list comes from. auto tries the local kubelet, the API server of api.kubeconfig, the container runtime (which
#  # does not know the requests), and finally the static pod manifests (staticPodPath of the KubeletConfiguration), which give
#  # an incomplete list. Under profile protect, auto uses only the API server if there are credentials for it.
#  # You can also name a source:
#  # - api                                  the API server
#  # - kubelet:https://HOST:10250           a kubelet
#  # - cri:/run/containerd/containerd.sock  the container runtime
#  # - file:PATH                            a list that you keep up to date (kubectl get pods -o json)
#  # - dir:PATH                             static pod manifests
#  # With kubelet 1.37 or later, pods-api:/var/lib/kubelet/pods-api/pods-api.sock works without credentials.
#  source: auto
#  # No pod is evicted while the pod list is older than this.
#  maxAge: 5m

#stats:
#  # Where usage statistics come from. cgroup reads the cgroup tree, kubelet:https://HOST:10250 reads a kubelet's /stats/summary,
#  # and summary:PATH reads a saved summary that you keep up to date.
#  source: cgroup

# The kubelet client, which authenticates with a token or a client certificate.
#kubelet:
#  # Defaults to the service account of the pod that nodeqos runs in, if it runs in one.
#  # tokenFile: /etc/nodeqos/kubelet.token
#  # caFile: /etc/nodeqos/kubelet-ca.crt
#  # clientCertificateFile: /etc/nodeqos/kubelet-client.crt
#  # clientKeyFile: /etc/nodeqos/kubelet-client.key
#  # The name in the kubelet's certificate, if it differs from the host of the URL.
#  # serverName: node-1
#  deadline: 5s

# The API server client, and what is published there.
#api:
#  # Defaults to the service account of the pod that nodeqos runs in.
#  # kubeconfig: /etc/nodeqos/kubeconfig
#  # Post an Event for each eviction and OOM kill.
#  events: true
#  # Set nodeqos.dev/... conditions on the Node, in enforce mode.
#  conditions: false
#  # If unset, nodeqos taints the Node only around an eviction, so that new pods do not take the freed memory.
#  # true sets a taint for each pressure condition, and false turns all taints off.
#  # taints: true
#  deadline: 10s

# The container runtime (CRI) client.
#runtime:
#  # Defaults to the socket of the pod source, then to the one in the KubeletConfiguration, and then to the well-known paths.
#  # endpoint: /run/containerd/containerd.sock
#  deadline: 10s

#memoryQos:
#  enabled: true
#  # Optional: throttles containers with memory.high. Programs such as Node.js size their heap from that value, and can then run out
#  # of memory below their limit. It overrides the KubeletConfiguration, whose factor counts under protection: safe only if the
#  # kubelet's MemoryQoS gate is on. No profile sets a factor.
#  # throttlingFactor: 0.8
#  # Soft protects all requests with memory.low. It is recommended together with protection: safe, and is the default under
#  # profile protect. TieredReservation uses memory.min for Guaranteed pods, as the kubelet does. This key overrides the
#  # KubeletConfiguration, which you do not need to change.
#  # reservationPolicy: Soft
#  # kubelet writes the kubelet's own values, whose memory.min can get a pod OOM-killed. safe keeps memory.min below the limits,
#  # and adjusts the protection to what the pods use. Profile protect defaults to safe.
#  protection: kubelet
#  # With safe, memory.min stays below a container's limit by this share of the limit.
#  headroom: 10%
#  # Whether safe also gives system.slice and the like a memory.low, so that services keep their code in memory.
#  protectServices: true
#  # How much memory safe keeps free under the multi-generational LRU, so that the kernel honours memory.low. Give an amount
#  # or a percentage. The default is 3%, but at least 64Mi and at most 1Gi. 0 turns this off.
#  # keepFree: 256Mi
#  # While memory is kept free, whether a pod that floods the page cache gets a temporary memory.high at about its usage, so
#  # that it does its own reclaim.
#  limitFloods: true
#  # If set, every container gets the memory.swap.max that the kubelet would compute for NoSwap or LimitedSwap.
#  # swap: LimitedSwap
#  # cgroupfs writes values directly to their files. systemd sets them as runtime properties of units, which survive a daemon-reload.
#  # auto uses systemd if the cgroup is a unit, systemd responds, and no other property of the unit would change.
#  writer: auto
#  maxWritesPerTick: 64
#  # Whether to keep or reset the values when the agent stops. With safe or protect, memory.high is removed even under keep.
#  onStop: keep

#eviction:
#  enabled: true
#  # If set, these replace all thresholds of the KubeletConfiguration. Otherwise, profile protect derives its hard memory thresholds
#  # from the kubelet's thresholds and the node's size, and nodeqos check --all shows the result.
#  # thresholds:
#  #   hard: {memory.available: 100Mi}
#  #   soft: {memory.available: 500Mi}
#  #   softGracePeriod: {memory.available: 30s}
#  #   minimumReclaim: {memory.available: 100Mi}
#  # pressureTransitionPeriod: 5m
#  # maxPodGracePeriodSeconds: 60
#  # With kubelet, active page cache counts as used. With honest, all memory that could really be freed counts as available, and a
#  # hard threshold evicts once the node stalls or is running out. The default is honest on a node without a kubelet, under
#  # profile protect, and with alongsideKubelet: act.
#  availability: kubelet
#  # With count, swapped memory is part of a pod's usage, and a hard threshold does not evict while pods can swap without stalling.
#  swap: ignore
#  # The node counts as stalled when all tasks wait for memory for this share of each second (PSI full), for this long.
#  stall:
#    share: 10%
#    duration: 5s
#  # With honest, evict a leaking pod this long before a hard memory threshold is crossed. The pod might have stopped in time.
#  lookahead: 0s
#  # On a node with a kubelet, even a stopped one, observe only reports evictions, and act carries them out. Profile protect
#  # defaults to act if nodeqos can evict through the API server. Outside a pod, it needs api.kubeconfig for that.
#  alongsideKubelet: observe
#  # How pods are evicted: api, cri, cgroup, or dry, which only reports. auto uses api for pods from the API server or a kubelet,
#  # cri for pods from the runtime, and cgroup for pods from files. If the API server or the runtime has been unreachable for 15 s
#  # at a hard memory threshold, auto kills the pod through the runtime or its cgroup instead. Only api runs preStop hooks.
#  # If you choose cgroup explicitly, it sends SIGTERM instead of the image's stop signal.
#  evictor: auto
#  # What the api evictor does if a PodDisruptionBudget refuses. pass-over defers to the kubelet under protect, and otherwise takes
#  # the next pod that exceeds its request. retry first keeps trying for 15 seconds or the grace period. delete deletes the pod,
#  # as the kubelet would.
#  budgetRefused: pass-over
#  # Whether to skip or evict pods that have no statistics.
#  unmeasured: skip
#  # Pods within their requests are evicted last, as in the kubelet, or never. The default is never on a node without a
#  # kubelet, under profile protect, and with alongsideKubelet: act.
#  withinRequests: last
#  # Rate limits. To stop all evictions at once, create the file stop-evictions in stateDir.
#  limits:
#    perMinute: 60
#    perHour: 300
#    # If a controller keeps sending replacement pods to this node, at most this many are evicted within the window.
#    perOwner: 5
#    ownerWindow: 10m
#  # With ignore, every pod has its own priority. With count, a pod in a PodGroup has the priority of its group or root group.
#  # The groups must then be listed with the pods: kubectl get pods,podgroups,compositepodgroups -A -o yaml.
#  groups: ignore
#  protected:
#    namespaces: []
#    labels: {}
#    # priorityAtLeast: 1000000
#  # How long a pod is skipped after its eviction failed or was refused.
#  backOff: 60s

# Overrides for individual pods.
#overrides:
#  annotations:
#    # The nodeqos.dev/ annotations that pods may use: memory-high, throttling-factor, protection, oom-group, swap-max, evict-first,
#    # evict-never. Anyone who can edit a pod can set them.
#    allow: []
#    # An empty list allows the annotations in all namespaces.
#    namespaces: []
#    # Bounds on what an annotation gives each container.
#    minMemoryHigh: 32Mi
#    maxThrottlingFactor: 1
#    maxSwap: 1Gi
#  # A rule looks like {namespaces: [ci], labels: {app: runner}, set: {evict: first, oom-group: false}}, and wins over annotations.
#  rules: []

# The agent estimates the time until each threshold is reached. status, top and the metrics always show that forecast.
#forecast:
#  # Also warn in the log, the audit log and an Event when a threshold is within the horizon. Profile protect defaults to true.
#  announce: false
#  horizon: 15m
#  # How long a signal has to fall steadily. Keep it longer than the cycles of periodic jobs.
#  window: 5m

# The steps that are tried, in this order, before a pod is evicted for memory. Each step is disabled, dry-run or enforce.
#reclaim:
#  # Reclaim the page cache of BestEffort pods, and then that of Burstable pods over their requests.
#  bestEffort: disabled
#  burstable: disabled
#  # Temporarily lower the memory.high of the pod that would be evicted.
#  throttle: disabled
#  # The most to reclaim in any minute. Cache that keeps coming back is in use, so a pod is then evicted instead.
#  maxBytes: 1Gi
#  # How long these steps may delay an eviction. They do not delay it at all while memory is running out fast.
#  maxDuration: 2s

# Containers that make no progress under their memory.high.
#stuckContainers:
#  # If unset, nodeqos raises a memory.high that it wrote or that equals its plan, up to memory.max, while the node has memory to
#  # spare. If you set disabled, dry-run or enforce, that mode applies to every memory.high.
#  # mode: enforce
#  # If set, a container has to be stalled for this long, and each step adds only this share of its usage.
#  # after: 10s
#  # step: 25%
#  # How long the working set has to fit under the original value before that is restored.
#  restoreAfter: 5m
#  # If the node has no memory to spare, report only reports the stall. evict-first also ranks the pod first among those over
#  # their requests.
#  withoutRoom: report

#taints:
#  # For a node without a cluster: evict pods that do not tolerate its NoExecute taints, after their tolerationSeconds.
#  # On a node with a kubelet, such evictions are only reported, since the cluster has its own controller for them.
#  evict: false
#  # A file with the v1 Node, reloaded on change. If it becomes unreadable, the last known taints apply for pods.maxAge.
#  # node: /etc/nodeqos/node.yaml
#  # Additional taints, such as maintenance=now:NoExecute.
#  extra: []

#loop:
#  # Longest time between ticks, at most 1h. The agent ticks more often while memory is running out.
#  interval: 1s
#  minInterval: 100ms
#  # Poll memory between ticks, so that a sudden leak starts a tick at once, even before minInterval is over.
#  pollMemory: true

# Where metrics and status are served: ADDR:PORT, unix:PATH or none.
#listen: 127.0.0.1:9477

# The read-only web page, at a loopback ADDR:PORT or unix:PATH. Off by default.
#page:
#  # listen: 127.0.0.1:9478

# The directory for the journal, the trace and the audit log.
#stateDir: /var/lib/nodeqos

#audit:
#  # file: /var/lib/nodeqos/audit.jsonl
#  maxBytes: 64Mi
#  keep: 4

# A ring buffer of observations for replay.
#trace:
#  enabled: false
#  maxBytes: 256Mi

#log:
#  level: info
