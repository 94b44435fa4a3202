# The recommended values for the Helm chart. Give them to `helm install` with -f, so that the dry run shows what is enforced later.
config:
  memoryQos:
    reservationPolicy: Soft
    protection: safe
# The agent needs this much CPU to limit a fast backup in time on a node whose CPUs are all busy.
resources:
  requests:
    cpu: 200m
