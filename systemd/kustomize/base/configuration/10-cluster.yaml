# Merged over the image's nodeqos.yaml; both are reloaded when they change. No default is stated, since that would override a profile.
pods:
  # The pods of this node, listed and watched with the service account.
  source: api
# Probes and scrapers cannot reach the pod's loopback, so this is every IPv4 and IPv6 address. The endpoints are read-only.
listen: ":9477"
page:
  # The pod's own loopback, which kubectl port-forward reaches and other pods do not.
  listen: 127.0.0.1:9478
