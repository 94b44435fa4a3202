# The kubelet's default thresholds, and one for process IDs.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
evictionHard:
  pid.available: 10%
mergeDefaultEvictionSettings: true
