{{- /* systemd/kustomize/base/daemonset.yaml gives the reason for each field. Names are fixed: a node has a single writer. */}}
{{- $image := printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: nodeqos
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: nodeqos
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: nodeqos
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ ternary "100%" "10%" .Values.reset }}
      maxSurge: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: nodeqos
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9477"
        prometheus.io/path: /metrics
    spec:
      serviceAccountName: nodeqos
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-node-critical
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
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
            - --kubelet-config=/host/var/lib/kubelet/config.yaml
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
            - name: kubelet-configuration
              mountPath: /host/var/lib/kubelet/config.yaml
              readOnly: true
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
            - --kubelet-config=$(NODEQOS_KUBELET_CONFIG)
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
            - name: NODEQOS_KUBELET_CONFIG
              value: /host/var/lib/kubelet/config.yaml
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
              readOnly: {{ ne .Values.mode "enforce" }}
            - name: kubelet-configuration
              mountPath: /host/var/lib/kubelet/config.yaml
              readOnly: true
            - name: kubelet-filesystem
              mountPath: /var/lib/kubelet
              readOnly: true
            - name: state
              mountPath: /var/lib/nodeqos
      volumes:
        - name: configuration
          configMap:
            name: {{ include "nodeqos.configMapName" . }}
        - name: cgroups
          hostPath:
            path: /sys/fs/cgroup
            type: Directory
        - name: kubelet-configuration
          hostPath:
            path: {{ .Values.kubeletConfig | quote }}
            type: File
        - name: kubelet-filesystem
          hostPath:
            path: {{ printf "%s/plugins/nodeqos.dev" .Values.kubeletRoot | quote }}
            type: DirectoryOrCreate
        - name: state
          hostPath:
            path: /var/lib/nodeqos
            type: DirectoryOrCreate
