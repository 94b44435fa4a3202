# For the README's fake tree: a kubelet with Memory QoS of its own. On a real node, state the policy and the factor in nodeqos.yaml.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
# Guaranteed pods get memory.min, and Burstable pods get memory.low.
memoryReservationPolicy: TieredReservation
# memory.high = request + 0.8 × (limit − request)
memoryThrottlingFactor: 0.8
evictionHard:
  memory.available: 500Mi
mergeDefaultEvictionSettings: true
