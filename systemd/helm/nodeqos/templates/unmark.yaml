{{- /*
Helm takes the agents' role away before they have stopped, and a dead agent removes nothing anyway. So once they can no longer
mark their Nodes, a Job removes what is left. It covers all Nodes, and agents that go on enforcing restore their own marks.
*/}}
{{- $hooks := list }}
{{- $tolerations := .Values.tolerations | default list }}
{{- range include "nodeqos.agents" . | fromJsonArray }}
  {{- if include "nodeqos.markingRole" . }}{{ $hooks = list "post-delete" }}{{ end }}
  {{- if .pool }}{{ $tolerations = concat $tolerations (.Values.tolerations | default list) | uniq }}{{ end }}
{{- end }}
{{- if and .Release.IsUpgrade (include "nodeqos.losesMarking" .) }}{{ $hooks = append $hooks "post-upgrade" }}{{ end }}
{{- $hook := join "," $hooks }}
{{- define "nodeqos.hookAnnotations" }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- end }}
{{- /* After --reuse-values from a chart without unmarkHook, that value is nil. */}}
{{- if and $hook (ne (toString .Values.unmarkHook) "false") }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nodeqos-unmark
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list .) }}
  {{- include "nodeqos.hookAnnotations" $hook }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nodeqos-unmark
  {{- include "nodeqos.labels" (list .) }}
  {{- include "nodeqos.hookAnnotations" $hook }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, get, patch]
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nodeqos-unmark
  {{- include "nodeqos.labels" (list .) }}
  {{- include "nodeqos.hookAnnotations" $hook }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nodeqos-unmark
subjects:
  - kind: ServiceAccount
    name: nodeqos-unmark
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: nodeqos-unmark
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list .) }}
  {{- include "nodeqos.hookAnnotations" $hook }}
    helm.sh/hook-weight: "1"
spec:
  backoffLimit: 3
  # Less than Helm's own timeout, so that Helm still removes the role if the image cannot be pulled.
  activeDeadlineSeconds: 240
  template:
    metadata:
      {{- /* With that label, the DaemonSet, the PodMonitor and the NetworkPolicy could take the pod for an agent. */}}
      {{- $podLabels := omit (include "nodeqos.withGlobal" (list . "podLabels") | fromJson) "app.kubernetes.io/name" }}
      {{- with include "nodeqos.labels" (list . $podLabels) }}{{ trimPrefix "\n" . | nindent 4 }}{{ end }}
      annotations: {{ include "nodeqos.withGlobal" (list . "podAnnotations") }}
    spec:
      serviceAccountName: nodeqos-unmark
      restartPolicy: Never
      enableServiceLinks: false
      {{- with include "nodeqos.imagePullSecrets" . | fromJsonArray }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      # Any node that works will do, also one with the taints that are to be removed.
      tolerations:
        {{- range list "nodeqos.dev/memory-pressure" "nodeqos.dev/disk-pressure" "nodeqos.dev/pid-pressure" "node.kubernetes.io/memory-pressure" "node-role.kubernetes.io/control-plane" }}
        - key: {{ . }}
          operator: Exists
        {{- end }}
        {{- range $tolerations }}
        {{- if .key }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: unmark
          image: {{ include "nodeqos.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [unmark]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 256Mi
{{- end }}
