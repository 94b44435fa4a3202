{{/*
In an upgrade: not empty if a node whose agent could mark it so far may now get an agent that cannot remove those marks. The
bindings in the cluster say which agents there were, and what they could do.
*/}}
{{- define "nodeqos.losesMarking" }}
  {{- $agents := include "nodeqos.agents" . | fromJsonArray }}
  {{- range $prefix := include "nodeqos.boundAccounts" "nodeqos-pods-reader" | fromJsonArray }}
    {{- range $role := list "node-marker" "node-tainter" }}
      {{- range include "nodeqos.boundAccounts" (print $prefix "-" $role) | fromJsonArray }}
        {{- $before := include "nodeqos.formerRequirement" (list $.Release.Namespace .) | fromJson }}
        {{- range $agents }}
          {{- $canRemove := has (include "nodeqos.markingRole" .) (list "node-marker" $role) }}
          {{- if and (not $canRemove) (include "nodeqos.shareNodes" (list $before (.requirement | default dict))) }}true{{ end }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* The names of the accounts that the ClusterRoleBinding of this name has in the cluster, as a JSON list. */}}
{{- define "nodeqos.boundAccounts" }}
  {{- $names := list }}
  {{- range (lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" .).subjects }}{{ $names = append $names .name }}{{ end }}
  {{- toJson $names }}
{{- end }}

{{/* Takes a namespace and a DaemonSet's name. Gives the requirement that its affinity ends with in the cluster, as JSON. */}}
{{- define "nodeqos.formerRequirement" }}
  {{- $daemonSet := lookup "apps/v1" "DaemonSet" (first .) (last .) }}
  {{- $terms := dig "spec" "template" "spec" "affinity" "nodeAffinity" "requiredDuringSchedulingIgnoredDuringExecution" "nodeSelectorTerms" (list dict) $daemonSet }}
  {{- (first $terms).matchExpressions | default (list dict) | last | toJson }}
{{- end }}

{{/* Takes two requirements, In or NotIn. Not empty if one node can meet both. Every node meets an empty one. */}}
{{- define "nodeqos.shareNodes" }}
  {{- $one := first . }}
  {{- $other := last . }}
  {{- if eq (toString $other.operator) "In" }}{{ $one = last . }}{{ $other = first . }}{{ end }}
  {{- if and (eq (toString $one.operator) "In") (eq $one.key (toString $other.key)) }}
    {{- range $one.values }}
      {{- if eq (has . $other.values) (eq $other.operator "In") }}true{{ end }}
    {{- end }}
  {{- else }}true{{ end }}
{{- end }}
