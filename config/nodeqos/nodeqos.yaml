# Configuration of nodeqos. To let it act, remove the # before mode, and write enforce.
# A stated key wins over the profile, so this file states no default: it shows those of profile kubelet behind a #, and
# examples of keys that have none behind a second one. To set a key, also remove the # before its section.
# /etc/nodeqos/nodeqos.yaml; drop-ins are /etc/nodeqos/nodeqos.yaml.d/*.yaml, merged in name order.
# `nodeqos check` validates it and shows the effective settings.
apiVersion: nodeqos.dev/v1alpha1
kind: NodeQosConfiguration

# The defaults of all other keys. kubelet, if unset: the kubelet's own values and rules. protect: all requests get memory.low,
# and an eviction takes the pod that is growing, or less important pods in its place.
#profile: protect

# dry-run reports what it would do; enforce does it. The command line wins.
#mode: dry-run

# The kubelet's --config and --config-dir.
#kubeletConfiguration:
#  file: /var/lib/kubelet/config.yaml
#  # dropInDir: /etc/kubernetes/kubelet.conf.d

#pods:
#  # auto: the local kubelet if it is reachable, else the API server of api.kubeconfig, else the container runtime, which
#  # lacks requests, else the static pod manifests alone (staticPodPath of KubeletConfiguration), which are an incomplete
#  # pod list. Under profile protect only the API server, if there are credentials for it.
#  # api: the API server; kubelet:https://HOST:10250; cri:/run/containerd/containerd.sock; file:PATH, a list that you
#  # rewrite whenever it changes (kubectl get pods -o json); dir:PATH, manifests.
#  # pods-api:/var/lib/kubelet/pods-api/pods-api.sock: a kubelet from 1.37, without credentials.
#  source: auto
#  # No pod is evicted while the pod list is older than this.
#  maxAge: 5m

#stats:
#  # cgroup; kubelet:https://HOST:10250, its /stats/summary; or summary:PATH, a saved one that you keep up to date.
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
#  # An Event for each eviction and OOM kill.
#  events: true
#  # Set nodeqos.dev/... conditions on the Node, in enforce mode.
#  conditions: false
#  # Unset, nodeqos taints the Node to keep free the room that an eviction makes.
#  # true sets a taint for each pressure condition, and false turns all off.
#  # taints: true
#  deadline: 10s

# The container runtime (CRI) client.
#runtime:
#  # Defaults to the socket of the source, of KubeletConfiguration, or a well-known one.
#  # endpoint: /run/containerd/containerd.sock
#  deadline: 10s

#memoryQos:
#  enabled: true
#  # Optional: throttles containers with memory.high. Programs such as Node.js size their heap from that value, and can then run out
#  # of memory below their limit. It overrides the KubeletConfiguration. No profile sets a factor.
#  # throttlingFactor: 0.8
#  # Recommended: Soft, with protection: safe. It overrides the KubeletConfiguration, which needs no change. Profile protect: Soft.
#  # Soft: memory.low for all requests. TieredReservation: memory.min for those of Guaranteed pods, as in the kubelet.
#  # reservationPolicy: Soft
#  # kubelet: the kubelet's own layout, whose memory.min can get a pod OOM-killed; safe: min and low stay below limits and what is used.
#  # Profile protect: safe.
#  protection: kubelet
#  # What safe leaves of a container's limit without memory.min.
#  headroom: 10%
#  # Whether safe also gives system.slice and the like a memory.low, so that services keep their code in memory.
#  protectServices: true
#  # How much memory safe keeps free under the multi-generational LRU, so that memory.low holds on a full node. An amount or a
#  # percentage; by default 3%, but at least 64Mi and at most 1Gi. 0 turns it off.
#  # keepFree: 256Mi
#  # If set, memory.swap.max of every container is what the kubelet computes for NoSwap or LimitedSwap.
#  # swap: LimitedSwap
#  # cgroupfs: limits are written to their files; systemd: as runtime properties of units, which outlive daemon-reload;
#  # auto: through systemd where the cgroup is a unit, systemd answers, and nothing else of the unit would change.
#  writer: auto
#  maxWritesPerTick: 64
#  # keep or reset the cgroups' values when the agent stops. Under safe or protect, keep still lifts memory.high.
#  onStop: keep

#eviction:
#  enabled: true
#  # If set, this replaces all thresholds of KubeletConfiguration. Profile protect derives the hard memory thresholds from the
#  # kubelet's and the node's size instead; nodeqos check shows them.
#  # thresholds:
#  #   hard: {memory.available: 100Mi}
#  #   soft: {memory.available: 500Mi}
#  #   softGracePeriod: {memory.available: 30s}
#  #   minimumReclaim: {memory.available: 100Mi}
#  # pressureTransitionPeriod: 5m
#  # maxPodGracePeriodSeconds: 60
#  # kubelet: active page cache counts as used. honest: memory thresholds are compared with what could really be freed,
#  # and a hard one evicts once the node stalls or is running out. Profile protect, or alongsideKubelet act: honest.
#  availability: kubelet
#  # count: swapped memory is part of a pod's usage, and a hard threshold waits while pods can swap without a stall.
#  swap: ignore
#  # That stall: all tasks wait for memory for this share of each second (PSI full), for this long.
#  stall:
#    share: 10%
#    duration: 5s
#  # With honest: evict a leaking pod this long before it would cross a hard memory threshold. It might have stopped in time.
#  lookahead: 0s
#  # Beside a kubelet, even a stopped one: observe keeps evictions dry-run only, act evicts. Profile protect: act, if it can
#  # evict through the API server; outside a pod, that takes api.kubeconfig.
#  alongsideKubelet: observe
#  # api, cri, cgroup, or dry, which only reports. auto: api for pods from the API server or a kubelet, cri for pods from the
#  # runtime, cgroup for pods from files. With auto, at a hard memory threshold, a pod is killed through the runtime or its
#  # cgroup once the API server or the runtime has been unreachable for 15 s. Only api runs preStop hooks. cgroup, if named
#  # here, sends SIGTERM instead of the image's stop signal.
#  evictor: auto
#  # Where a PodDisruptionBudget refuses (api): pass-over defers to the kubelet under protect, and otherwise takes the next pod
#  # that exceeds its request. retry first asks again for 15 seconds or the grace period. delete deletes the pod, as the
#  # kubelet would.
#  budgetRefused: pass-over
#  # Pods without statistics: skip or evict.
#  unmeasured: skip
#  # Pods within their requests: last, as in the kubelet, or never. Profile protect, or alongsideKubelet act: never.
#  withinRequests: last
#  # Rate limits. To stop all evictions at once, create the file stop-evictions in stateDir.
#  limits:
#    perMinute: 60
#    perHour: 300
#    # Replacements that one owner sends back to this node: at most this many are evicted within the window.
#    perOwner: 5
#    ownerWindow: 10m
#  # count: a pod in a PodGroup has the priority of its group, or of its root group. The groups are objects beside
#  # the pods: kubectl get pods,podgroups,compositepodgroups -A -o yaml. ignore: every pod has its own.
#  groups: ignore
#  protected:
#    namespaces: []
#    labels: {}
#    # priorityAtLeast: 1000000
#  # How long a pod is skipped after its eviction failed or was refused.
#  backOff: 60s

# Values for single pods.
#overrides:
#  annotations:
#    # The nodeqos.dev/ annotations that count: memory-high, throttling-factor, protection, oom-group, swap-max, evict-first,
#    # evict-never. Anyone who can edit a pod can set them.
#    allow: []
#    # Empty: in all namespaces.
#    namespaces: []
#    # Bounds on what an annotation gives each container.
#    minMemoryHigh: 32Mi
#    maxThrottlingFactor: 1
#    maxSwap: 1Gi
#  # Such as {namespaces: [ci], labels: {app: runner}, set: {evict: first, oom-group: false}}. Rules win over annotations.
#  rules: []

# The time until each threshold, which status, top and the metrics always show.
#forecast:
#  # Also warn in the log, the audit log and an Event, this long before a threshold. Profile protect: true.
#  announce: false
#  horizon: 15m
#  # How long a signal has to fall steadily. Keep it longer than the cycles of periodic jobs.
#  window: 5m

# What is tried before a pod is evicted for memory, in this order. Each step is disabled, dry-run or enforce.
#reclaim:
#  # memory.reclaim on the page cache of BestEffort pods, then of Burstable pods over their requests.
#  bestEffort: disabled
#  burstable: disabled
#  # A lower memory.high for the pod that would be evicted, restored afterwards.
#  throttle: disabled
#  # In any minute. Cache that keeps coming back is in use, and then a pod has to go.
#  maxBytes: 1Gi
#  # The longest delay of an eviction. There is none while memory runs out fast.
#  maxDuration: 2s

# Containers that make no progress under their memory.high.
#stuckContainers:
#  # Unset, a memory.high that nodeqos wrote is raised while the node has room, up to memory.max. disabled, dry-run or enforce
#  # applies to the values of other writers too.
#  # mode: enforce
#  # If set, a container has to be stalled for this long, and each step adds only this share of its usage.
#  # after: 10s
#  # step: 25%
#  # How long the working set has to fit under the original value before that is restored.
#  restoreAfter: 5m
#  # report, or evict-first: the pod ranks first among those over their requests.
#  withoutRoom: report

#taints:
#  # For a node without a cluster: evict pods that do not tolerate its NoExecute taints, after their tolerationSeconds.
#  # On a kubelet's node this is dry-run only, since a cluster has a controller for it.
#  evict: false
#  # The v1 Node, whose taints apply; reloaded on change. While it is unreadable, the last known taints apply for pods.maxAge.
#  # node: /etc/nodeqos/node.yaml
#  # Additional taints, such as maintenance=now:NoExecute.
#  extra: []

#loop:
#  # Longest time between ticks, at most 1h; shorter while memory runs out.
#  interval: 1s
#  minInterval: 100ms
#  # Poll memory between ticks, so that a sudden leak starts one at once, even before minInterval is over.
#  pollMemory: true

# ADDR:PORT, unix:PATH or none.
#listen: 127.0.0.1:9477

# The read-only web page, at a loopback ADDR:PORT or unix:PATH. Off by default.
#page:
#  # listen: 127.0.0.1:9478

# Journal, trace and audit log.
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
