deployments:
  web: { replicas: 2, memory: 1Gi }
  worker: { replicas: 1, memory: 1Gi }
