eviction:
  alongsideKubelet: act
  # Keep this above the kubelet's own threshold (100Mi by default): on the same one, each of the two would take a victim.
  # Disks and PIDs are left to the kubelet.
  thresholds:
    hard:
      memory.available: 300Mi
