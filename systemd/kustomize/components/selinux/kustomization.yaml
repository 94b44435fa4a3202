# For nodes with SELinux enforcing, where container_t may write neither /var/lib/nodeqos nor cgroups. spc_t is not confined by
# SELinux; seccomp and the dropped capabilities stay.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: DaemonSet
      name: nodeqos
    patch: |-
      - op: add
        path: /spec/template/spec/securityContext/seLinuxOptions
        value:
          type: spc_t
