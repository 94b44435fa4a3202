# A database with a PriorityClass, and two pods without one. None has a memory limit.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: database
value: 1000
---
apiVersion: v1
kind: Pod
metadata:
  name: db
spec:
  priorityClassName: database
  containers:
    - { name: postgres, image: postgres, resources: { requests: { memory: 1Gi } } }
---
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
    - { name: app, image: nginx, resources: { requests: { memory: 512Mi } } }
---
apiVersion: v1
kind: Pod
metadata:
  name: batch
spec:
  containers:
    - { name: job, image: busybox, resources: { requests: { memory: 256Mi } } }
