# A Job whose class goes to the front of the queue, but waits for room.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: patient
value: 1000
preemptionPolicy: Never
---
apiVersion: batch/v1
kind: Job
metadata:
  name: analysis
spec:
  template:
    spec:
      priorityClassName: patient
      restartPolicy: Never
      containers:
        - name: app
          image: analysis
          resources:
            requests: { memory: 2Gi }
