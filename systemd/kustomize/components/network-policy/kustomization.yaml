# Closes the agent's port to all pods but those that scrape it. The kubelet's probes come from the node, which no policy blocks.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network-policy.yaml
