apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nodeqos
  namespace: nodeqos
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: nodeqos
  policyTypes: [Ingress]
  ingress:
    - from:
        # kubectl label namespace monitoring nodeqos.dev/scrape=true
        - namespaceSelector:
            matchLabels:
              nodeqos.dev/scrape: "true"
      ports:
        - protocol: TCP
          port: 9477
