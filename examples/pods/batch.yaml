# BestEffort: it has no requests or limits.
apiVersion: v1
kind: Pod
metadata:
  name: batch
spec:
  containers:
    - name: job
      image: busybox
