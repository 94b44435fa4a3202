# Three pods that bear the taint maintenance=now:NoExecute for no time, for ten minutes, and for ever.
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
    - { name: app, image: web }
---
apiVersion: v1
kind: Pod
metadata:
  name: db
spec:
  tolerations:
    - { key: maintenance, operator: Exists, effect: NoExecute, tolerationSeconds: 600 }
  containers:
    - { name: app, image: db }
---
apiVersion: v1
kind: Pod
metadata:
  name: logs
spec:
  tolerations:
    - { key: maintenance, operator: Exists }
  containers:
    - { name: app, image: logs }
