# Configuration of nodeqos: every key with its default. Keys without one are commented out.
# /etc/nodeqos/nodeqos.yaml; drop-ins are /etc/nodeqos/nodeqos.yaml.d/*.yaml, merged in name order.
# `nodeqos check` tells what is wrong with it and what it means.
apiVersion: nodeqos.dev/v1alpha1
kind: NodeQosConfiguration

# dry-run says what it would do; enforce does it. The command line wins.
mode: dry-run

# What the kubelet was told with --config and --config-dir.
kubeletConfiguration:
  file: /var/lib/kubelet/config.yaml
  # dropInDir: /etc/kubernetes/kubelet.conf.d

pods:
  # auto: the kubelet of this machine if it runs and can be asked, else its container runtime with the manifests of static pods,
  # else those manifests alone (staticPodPath of KubeletConfiguration), few of a node's pods.
  # api: the API server; kubelet:https://HOST:10250; cri:/run/containerd/containerd.sock; file:PATH, a list that somebody
  # writes anew whenever it changes (kubectl get pods -o json); dir:PATH, manifests.
  source: auto
  # Pods of a list older than this are not evicted.
  maxAge: 5m

stats:
  # cgroup; kubelet:https://HOST:10250, its /stats/summary; or summary:PATH, a saved one that is written anew.
  source: cgroup

# How a kubelet is asked: with a token, or with a client certificate.
kubelet:
  # Without it, the service account of the pod that nodeqos runs in, if it runs in one.
  # tokenFile: /etc/nodeqos/kubelet.token
  # caFile: /etc/nodeqos/kubelet-ca.crt
  # clientCertificateFile: /etc/nodeqos/kubelet-client.crt
  # clientKeyFile: /etc/nodeqos/kubelet-client.key
  # The name in the kubelet's certificate, where it is another than the host of the URL.
  # serverName: node-1
  deadline: 5s

# How the API server is asked, and what it is told.
api:
  # Without it, the service account of the pod that nodeqos runs in.
  # kubeconfig: /etc/nodeqos/kubeconfig
  # An Event for each eviction and OOM kill.
  events: true
  # Conditions and taints of the Node, under names of nodeqos' own (nodeqos.dev/...), in enforce.
  conditions: false
  taints: false
  deadline: 10s

# How the container runtime is asked.
runtime:
  # Without it, the socket of the source, of KubeletConfiguration, or where runtimes put theirs.
  # endpoint: /run/containerd/containerd.sock
  deadline: 10s

memoryQos:
  enabled: true
  # Given, these two win over KubeletConfiguration.
  # throttlingFactor: 0.9
  # reservationPolicy: TieredReservation
  # kubelet: the kubelet's own layout; safe: min and low stay below limits and what is used.
  protection: kubelet
  # What safe leaves unprotected of a Guaranteed container's limit.
  headroom: 10%
  # cgroupfs: limits are written to their files; systemd: as runtime properties of units, which outlive daemon-reload;
  # auto: through systemd where the cgroup is a unit, systemd answers, and nothing else of the unit would change.
  writer: auto
  maxWritesPerTick: 64
  # keep or reset the cgroups' values when the agent stops.
  onStop: keep

eviction:
  enabled: true
  # Given, this replaces all thresholds of KubeletConfiguration.
  # thresholds:
  #   hard: {memory.available: 100Mi}
  #   soft: {memory.available: 500Mi}
  #   softGracePeriod: {memory.available: 30s}
  #   minimumReclaim: {memory.available: 100Mi}
  # pressureTransitionPeriod: 5m
  # maxPodGracePeriodSeconds: 60
  # With a live kubelet on the node: observe keeps evictions dry, act evicts.
  alongsideKubelet: observe
  # api, cri, cgroup, or dry, which only tells. auto: api for pods from the API server or a kubelet, cri for pods from the
  # runtime, cgroup for pods from files. With auto, at a hard memory threshold, a pod is ended through the runtime or its
  # cgroup once the API server or the runtime has been unreachable for 15 s.
  evictor: auto
  # Where a PodDisruptionBudget refuses (api): pass-over takes the next pod that exceeds its request, retry asks again until
  # the grace is over, delete deletes the pod, as the kubelet's own evictions do not ask budgets either.
  budgetRefused: pass-over
  # Pods without statistics: skip or evict.
  unmeasured: skip
  # Pods within their requests: last, as in the kubelet, or never.
  withinRequests: last
  # Limits on harm. To stop all evictions at once, create the file stop-evictions in stateDir.
  limits:
    perMinute: 60
    perHour: 300
    # Replacements that one owner sends back to this node: at most so many are evicted within the window.
    perOwner: 5
    ownerWindow: 10m
  # count: a pod in a PodGroup has the priority of its group, or of the group above all of them. The groups are objects beside
  # the pods: kubectl get pods,podgroups,compositepodgroups -A -o yaml. ignore: every pod has its own.
  groups: ignore
  protected:
    namespaces: []
    labels: {}
    # priorityAtLeast: 1000000
  # After a failed or refused eviction of a pod.
  backOff: 60s

taints:
  # For a node without a cluster: evict pods that do not tolerate its NoExecute taints, after their tolerationSeconds.
  # Beside a live kubelet that stays dry, since a cluster has a controller for it.
  evict: false
  # The v1 Node, whose taints count; read anew when it changes. While it cannot be read, those read last count for pods.maxAge.
  # node: /etc/nodeqos/node.yaml
  # Taints that it has besides, such as maintenance=now:NoExecute.
  extra: []

loop:
  # Longest time between two looks, at most 1h; shorter while memory runs out.
  interval: 1s
  minInterval: 100ms

# ADDR:PORT, unix:PATH or none.
listen: 127.0.0.1:9477

# Journal, trace and audit log.
stateDir: /var/lib/nodeqos

audit:
  # file: /var/lib/nodeqos/audit.jsonl
  maxBytes: 64Mi
  keep: 4

# A ring of observations for replay.
trace:
  enabled: false
  maxBytes: 256Mi

log:
  level: info
