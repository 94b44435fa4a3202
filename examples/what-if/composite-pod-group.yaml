# A gang of two gangs: a leader and two workers, all or none. Kubernetes 1.37 needs the feature gates GenericWorkload and
# CompositePodGroup for it.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: training
value: 500
---
apiVersion: scheduling.k8s.io/v1alpha3
kind: CompositePodGroup
metadata:
  name: model
spec:
  priorityClassName: training
  schedulingPolicy:
    gang: { minGroupCount: 2 }
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: leaders
spec:
  parentCompositePodGroupName: model
  priorityClassName: training
  schedulingPolicy:
    gang: { minCount: 1 }
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: workers
spec:
  parentCompositePodGroupName: model
  priorityClassName: training
  schedulingPolicy:
    gang: { minCount: 2 }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: leader
spec:
  parallelism: 1
  completions: 1
  template:
    spec:
      schedulingGroup: { podGroupName: leaders }
      priorityClassName: training
      restartPolicy: Never
      containers:
        - name: app
          image: trainer
          resources:
            requests: { memory: 1Gi }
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
      schedulingGroup: { podGroupName: workers }
      priorityClassName: training
      restartPolicy: Never
      containers:
        - name: app
          image: trainer
          resources:
            requests: { memory: 3Gi }
