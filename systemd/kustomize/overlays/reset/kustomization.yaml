# components/reset for an unmodified overlays/protect or overlays/enforce. It has fewer roles than those, so delete the overlay
# that you had applied afterwards, not this one.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: nodeqos
resources:
  - ../../base
components:
  - ../../components/reset
