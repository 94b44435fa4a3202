# A gang: both workers are scheduled, or neither. Kubernetes 1.37 needs the feature gate GenericWorkload for it.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: training
value: 500
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: ring
spec:
  priorityClassName: training
  schedulingPolicy:
    gang: { minCount: 2 }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: worker
spec:
  parallelism: 2
  completions: 2
  template:
    spec:
      schedulingGroup: { podGroupName: ring }
      priorityClassName: training
      restartPolicy: Never
      containers:
        - name: app
          image: trainer
          resources:
            requests: { memory: 2Gi }
