# Guaranteed: its requests equal its limits.
apiVersion: v1
kind: Pod
metadata:
  name: db
spec:
  priorityClassName: database
  containers:
    - name: postgres
      image: postgres
      resources:
        requests: { cpu: "1", memory: 1Gi }
        limits: { cpu: "1", memory: 1Gi }
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: database
value: 1000
