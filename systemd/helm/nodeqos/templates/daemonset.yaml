{{- /* systemd/kustomize/base/daemonset.yaml gives the reason for each field. Names are fixed: a node has a single writer. */}}
{{- define "nodeqos.kubeletVariables" }}
            {{- if .file }}
            - name: NODEQOS_KUBELET_CONFIG
              value: {{ print "/host" .file.path | quote }}
            {{- end }}
            {{- if .dropIns }}
            - name: NODEQOS_KUBELET_CONFIG_DIR
              value: {{ print "/host" .dropIns.path | quote }}
            {{- end }}
{{- end }}
{{- define "nodeqos.kubeletMounts" }}
            {{- if .file }}
            - name: kubelet-configuration
              mountPath: {{ print "/host" .file.path | quote }}
              readOnly: true
            {{- end }}
            {{- if .dropIns }}
            - name: kubelet-drop-ins
              mountPath: {{ print "/host" .dropIns.path | quote }}
              readOnly: true
            {{- end }}
{{- end }}
{{- range include "nodeqos.agents" . | fromJsonArray }}
{{- with merge . (omit $ "Values") }}
{{- $image := include "nodeqos.image" . }}
{{- $kubelet := include "nodeqos.kubeletPaths" . | fromJson }}
{{- $strategy := .Values.updateStrategy | default dict }}
{{- $rolling := $strategy.rollingUpdate | default dict }}
{{- $own := dict "app.kubernetes.io/name" .name }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .name }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "nodeqos.labels" (list . $own) }}
  {{- with include "nodeqos.valuesWarnings" (list . $.Values) }}
  annotations:
    nodeqos.dev/values-warnings: {{ toJson . }}
  {{- end }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ .name }}
  updateStrategy:
    {{- if and (eq (toString $strategy.type) "OnDelete") (not .Values.reset) }}
    type: OnDelete
    {{- else }}
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ if .Values.reset }}100%{{ else }}{{ $rolling.maxUnavailable | default "10%" }}{{ end }}
      maxSurge: 0
    {{- end }}
  template:
    metadata:
      {{- include "nodeqos.labels" (list . (include "nodeqos.withGlobal" (list . "podLabels") | fromJson) $own) | trimPrefix "\n" | nindent 4 }}
      annotations:
        {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9477" "prometheus.io/path" "/metrics" }}
        {{- mergeOverwrite $scrape (include "nodeqos.withGlobal" (list . "podAnnotations") | fromJson) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ .name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: {{ include "nodeqos.priorityClassName" . | quote }}
      {{- with include "nodeqos.imagePullSecrets" . | fromJsonArray }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations:
        {{- include "nodeqos.tolerations" . | nindent 8 }}
      affinity:
        {{- include "nodeqos.affinity" . | nindent 8 }}
      hostPID: true
      terminationGracePeriodSeconds: 30
      securityContext:
        seccompProfile:
          type: RuntimeDefault
        {{- with .Values.appArmorProfile }}
        appArmorProfile:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- with .Values.seLinuxOptions }}
        seLinuxOptions:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      {{- if .Values.reset }}
      initContainers:
        - name: reset
          image: {{ $image | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - reset
            - --cgroup-root=/host/sys/fs/cgroup
            {{- if $kubelet.file }}
            - {{ print "--kubelet-config=/host" $kubelet.file.path | quote }}
            {{- end }}
          {{- if $kubelet }}
          env:
            {{- include "nodeqos.kubeletVariables" $kubelet }}
          {{- end }}
          securityContext:
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsUser: 0
            runAsGroup: 0
            capabilities:
              drop: [ALL]
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - name: cgroups
              mountPath: /host/sys/fs/cgroup
            {{- include "nodeqos.kubeletMounts" $kubelet }}
            - name: state
              mountPath: /var/lib/nodeqos
      {{- end }}
      containers:
        - name: nodeqos
          image: {{ $image | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - run
            - --node-name=$(NODE_NAME)
            - --cgroup-root=$(NODEQOS_CGROUP_ROOT)
            {{- if $kubelet.file }}
            - --kubelet-config=$(NODEQOS_KUBELET_CONFIG)
            {{- end }}
            {{- if .Values.kubeletStats }}
            - --stats=$(NODEQOS_STATS)
            {{- end }}
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: NODEQOS_CGROUP_ROOT
              value: /host/sys/fs/cgroup
            {{- include "nodeqos.kubeletVariables" $kubelet }}
            - name: NODE_OPTIONS
              value: --max-old-space-size={{ .Values.heapMib }}
            {{- if .Values.kubeletStats }}
            - name: NODE_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: NODEQOS_STATS
              value: kubelet:https://$(NODE_IP):10250
            {{- end }}
          ports:
            - name: metrics
              containerPort: 9477
          securityContext:
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsUser: 0
            runAsGroup: 0
            capabilities:
              drop: [ALL]
              add: [SYS_RESOURCE, IPC_LOCK]
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - name: configuration
              mountPath: /etc/nodeqos/nodeqos.yaml.d
              readOnly: true
            - name: cgroups
              mountPath: /host/sys/fs/cgroup
              readOnly: {{ not .enforces }}
            {{- include "nodeqos.kubeletMounts" $kubelet }}
            - name: kubelet-filesystem
              mountPath: /var/lib/kubelet
              readOnly: true
            - name: state
              mountPath: /var/lib/nodeqos
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: configuration
          configMap:
            name: {{ include "nodeqos.configMapName" . }}
        - name: cgroups
          hostPath:
            path: /sys/fs/cgroup
            type: Directory
        {{- with $kubelet.file }}
        - name: kubelet-configuration
          hostPath:
            {{- toYaml . | nindent 12 }}
        {{- end }}
        {{- with $kubelet.dropIns }}
        - name: kubelet-drop-ins
          hostPath:
            {{- toYaml . | nindent 12 }}
        {{- end }}
        - name: kubelet-filesystem
          hostPath:
            path: {{ printf "%s/plugins/nodeqos.dev" .Values.kubeletRoot | quote }}
            type: DirectoryOrCreate
        - name: state
          hostPath:
            path: /var/lib/nodeqos
            type: DirectoryOrCreate
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
