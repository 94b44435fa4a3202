apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: nodeqos
  labels:
    app.kubernetes.io/name: nodeqos
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: nodeqos
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      # Stop the old agent first: a node has a single writer.
      maxUnavailable: 10%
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
      nodeSelector:
        kubernetes.io/os: linux
      # Fargate cannot run a DaemonSet, so its pods would stay Pending there.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: eks.amazonaws.com/compute-type
                    operator: NotIn
                    values: [fargate]
      # A node under pressure, drained or cordoned still runs pods.
      tolerations:
        - operator: Exists
      # Needed to count processes, to resolve the PIDs in cgroup.procs, and to share one lock between host and pod.
      hostPID: true
      terminationGracePeriodSeconds: 30
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: nodeqos
          image: localhost/nodeqos:0.17.0
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --node-name=$(NODE_NAME)
            - --cgroup-root=$(NODEQOS_CGROUP_ROOT)
            - --kubelet-config=$(NODEQOS_KUBELET_CONFIG)
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # Every command that is run in the pod reads these.
            - name: NODEQOS_CGROUP_ROOT
              value: /host/sys/fs/cgroup
            - name: NODEQOS_KUBELET_CONFIG
              value: /host/var/lib/kubelet/config.yaml
            - name: NODE_OPTIONS
              value: --max-old-space-size=128
          ports:
            - name: metrics
              containerPort: 9477
          securityContext:
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # Root owns the host's files. Without capabilities it cannot bypass other users' permissions.
            runAsUser: 0
            runAsGroup: 0
            capabilities:
              drop: [ALL]
              # SYS_RESOURCE: a PSI trigger with a 1 s window; otherwise it is 2 s, or possibly unavailable before Linux 6.5.
              # IPC_LOCK: keeps the agent's program in memory under pressure.
              add: [SYS_RESOURCE, IPC_LOCK]
          resources:
            # No CPU limit: a throttled agent reacts late under pressure.
            requests:
              cpu: 50m
              memory: 128Mi
            # With room for the commands that are run in the pod.
            limits:
              memory: 256Mi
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
            # A restart does not help on a starved node.
            failureThreshold: 6
          volumeMounts:
            - name: configuration
              mountPath: /etc/nodeqos/nodeqos.yaml.d
              readOnly: true
            - name: cgroups
              mountPath: /host/sys/fs/cgroup
              readOnly: true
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
            name: nodeqos
        # Not mounted at /sys/fs/cgroup, where a container sees only its own cgroup.
        - name: cgroups
          hostPath:
            path: /sys/fs/cgroup
            type: Directory
        # The kubeadm location. It has no type, so that on another platform the agent starts and says what to change.
        - name: kubelet-configuration
          hostPath:
            path: /var/lib/kubelet/config.yaml
        # An empty directory on the kubelet's filesystem: it exposes disk usage but no pod secrets.
        - name: kubelet-filesystem
          hostPath:
            path: /var/lib/kubelet/plugins/nodeqos.dev
            type: DirectoryOrCreate
        # The journal of original values must outlive the pod.
        - name: state
          hostPath:
            path: /var/lib/nodeqos
            type: DirectoryOrCreate
