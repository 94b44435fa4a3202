# Two nodes of 4Gi, each with 1Gi left. A real snapshot comes from:
#   kubectl get nodes,pods,pdb,priorityclasses -A -o yaml
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: { name: node-a, labels: { kubernetes.io/hostname: node-a } }
    status: { allocatable: { cpu: "4", memory: 4Gi, pods: "110" } }
  - apiVersion: v1
    kind: Node
    metadata: { name: node-b, labels: { kubernetes.io/hostname: node-b } }
    status: { allocatable: { cpu: "4", memory: 4Gi, pods: "110" } }
  - apiVersion: v1
    kind: Pod
    metadata: { name: report }
    spec:
      nodeName: node-a
      priority: 0
      containers: [{ name: main, image: report, resources: { requests: { memory: 3Gi } } }]
    status: { phase: Running }
  - apiVersion: v1
    kind: Pod
    metadata: { name: search }
    spec:
      nodeName: node-b
      priority: 100
      containers: [{ name: main, image: search, resources: { requests: { memory: 3Gi } } }]
    status: { phase: Running }
