# Reads stats, including disk usage, from the kubelet instead of cgroups. Requires a kubelet serving certificate signed by
# the cluster CA (serverTLSBootstrap: true).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - kubelet-reader.yaml
patches:
  - target:
      kind: DaemonSet
      name: nodeqos
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value:
          name: NODE_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value:
          name: NODEQOS_STATS
          value: kubelet:https://$(NODE_IP):10250
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --stats=$(NODEQOS_STATS)
