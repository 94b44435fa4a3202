# Burstable: its request is below its limit.
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
    - name: app
      image: nginx
      resources:
        requests: { memory: 256Mi }
        limits: { memory: 1Gi }
