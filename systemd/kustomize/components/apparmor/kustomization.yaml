# For nodes with AppArmor (Ubuntu, Debian), where the runtime's default profile denies the PSI trigger on /proc/pressure/memory.
# It removes that profile; seccomp and the dropped capabilities stay. Needs Kubernetes 1.30.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: DaemonSet
      name: nodeqos
    patch: |-
      - op: add
        path: /spec/template/spec/securityContext/appArmorProfile
        value:
          type: Unconfined
