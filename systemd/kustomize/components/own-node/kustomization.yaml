# Restricts what each agent may change to its own Node and that Node's pods, which RBAC cannot express. The policies match a
# service account named nodeqos, in any namespace. Needs Kubernetes 1.30, from which a pod's token names its node.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policies.yaml
