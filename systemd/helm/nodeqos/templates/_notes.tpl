{{/* A paragraph on what an agent does, followed by any paragraphs of advice. */}}
{{- define "nodeqos.notes" }}
{{- $qos := .Values.config.memoryQos | default dict }}
{{- $eviction := .Values.config.eviction | default dict }}
{{- $relief := (.Values.config.stuckContainers | default dict).mode | default "enforce" }}
{{- $protect := eq (toString .Values.profile) "protect" }}
{{- $layout := $qos.protection | default (ternary "safe" "kubelet" $protect) }}
{{- $policy := $qos.reservationPolicy | default (ternary "Soft" "" (and $protect (eq $layout "safe"))) }}
{{- $writes := ne (toString $qos.enabled) "false" }}
{{- $threshold := include "nodeqos.memoryAvailable" . }}
{{- $beside := $eviction.alongsideKubelet | default (ternary "act" "observe" (or $protect (not (empty $threshold)))) }}
{{- $overrides := not (empty (include "nodeqos.overridesBudgets" .)) }}
{{- $mayTaint := include "nodeqos.mayTaint" . }}
{{- $wantsTaint := and (include "nodeqos.evicts" .) (ne (toString (.Values.config.api | default dict).taints) "false") }}
{{- $platform := include "nodeqos.platform" . }}
  Platform    {{ $platform }}{{ if and (eq $platform "kubeadm") (not .Values.platform) }}, by default; on AKS set platform=aks, and elsewhere platform=other{{ end }}
  Protection  {{ if or (not $writes) (eq $policy "None") -}}
  off
  {{- else if not $policy -}}
  off, unless the kubelet's configuration turns it on
  {{- else if eq $layout "safe" -}}
  on
  {{- else if eq $policy "Soft" -}}
  on, in the kubelet's layout, where unused requests protect other pods
  {{- else -}}
  on, in the kubelet's layout, which can get a pod OOM-killed
  {{- end }}
  Throttling  {{ if not $writes -}}
  off
  {{- else if not $qos.throttlingFactor -}}
  off, unless the kubelet's configuration turns it on
  {{- else if eq $relief "enforce" -}}
  on, with relief for a container that stalls
  {{- else -}}
  on, without relief, so a container can hang
  {{- end }}
  Evictions   {{ if and (or .Values.evict.trial (eq (toString $eviction.evictor) "dry")) (eq $beside "act") -}}
  only logged, as a trial
  {{- else if not (include "nodeqos.evicts" .) -}}
  left to the kubelet{{ if and $protect (eq (toString .Values.evict.enabled) "false") }}, since evict.enabled is false{{ end }}
  {{- else if ne $beside "act" -}}
  left to the kubelet, even while it is stopped
  {{- else -}}
  before the kubelet, {{ if $eviction.thresholds -}}
  at the thresholds in config
  {{- else if $threshold -}}
  below {{ $threshold }} of available memory
  {{- else -}}
  at a threshold derived for each node
  {{- end }}
  {{- if eq (toString $eviction.availability) "kubelet" }}, even for page cache that the kernel could reclaim{{ end }}
  Budgets     {{ ternary "overridden: a pod whose budget refuses is deleted" "honoured" $overrides }}
  Taint       {{ if and $wantsTaint $mayTaint -}}
  on: a node takes no new pods for a while after {{ ternary "it has made room for a growing pod" "an eviction for memory" $protect }}
  {{- else -}}
  off, so replacements can take the room that an eviction has made
  {{- end }}
  {{- end }}
{{- if and $writes (not $protect) (ne $policy "None") (or (ne $policy "Soft") (ne $layout "safe")) }}

The recommended values are in examples/helm-values.yaml:

  config:
    memoryQos: {reservationPolicy: Soft, protection: safe}
  resources:
    requests: {cpu: 200m}
{{- end }}
{{- if and (not .Values.ownNode) (or $wantsTaint $mayTaint) }}

With ownNode=false, the right to taint lets each enforcing agent change any Node, and so empty it.
{{ if $mayTaint }}Your values ask for that right.{{ else }}The chart grants it only with config.api.taints=true, which also taints under any pressure.{{ end }}
{{- end }}
{{- if and (include "nodeqos.evicts" .) (eq $beside "act") (not $overrides) }}

The kubelet's own evictions ignore PodDisruptionBudgets, and evict.overrideBudgets=true lets
an enforcing nodeqos do the same, so that it acts in time. That also needs the right to delete
pods, which the chart then grants. A short peak can then leave a workload below its budget.
{{- end }}
{{- if or .enforces .Release.IsUpgrade }}

Values that an enforcing agent has written outlive a return to dry-run, and the release.
To restore the originals, upgrade with reset=true, in one pool or at the top level.
{{- end }}
{{- end }}
