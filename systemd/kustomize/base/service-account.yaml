apiVersion: v1
kind: ServiceAccount
metadata:
  name: nodeqos
# The pod spec opts in to the token.
automountServiceAccountToken: false
