# Writes the Memory QoS that the kubelet's configuration asks for, which may be none; overlays/protect adds the recommended
# one. Alongside a kubelet, evictions are dry-run only unless eviction.alongsideKubelet is act.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
resources:
  - ../../base
  - evictor.yaml
patches:
  - path: daemonset.yaml
configMapGenerator:
  - name: nodeqos
    behavior: merge
    files:
      - 50-enforce.yaml
