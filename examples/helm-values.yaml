# The recommended values for the Helm chart. Give them to `helm install` with -f, so that the dry run shows what is enforced later.
config:
  memoryQos:
    reservationPolicy: Soft
    protection: safe
