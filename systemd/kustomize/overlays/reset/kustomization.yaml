# components/reset for an unmodified overlays/enforce. It has fewer roles than that, so delete overlays/enforce
# afterwards, not this one.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
resources:
  - ../../base
components:
  - ../../components/reset
