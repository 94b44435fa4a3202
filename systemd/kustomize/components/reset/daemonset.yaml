apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: nodeqos
spec:
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 100%
  template:
    spec:
      initContainers:
        - name: reset
          image: localhost/nodeqos:0.17.0
          imagePullPolicy: IfNotPresent
          args:
            - reset
            - --cgroup-root=/host/sys/fs/cgroup
            - --kubelet-config=/host/var/lib/kubelet/config.yaml
          env:
            - name: NODEQOS_KUBELET_CONFIG
              value: /host/var/lib/kubelet/config.yaml
          securityContext:
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsUser: 0
            runAsGroup: 0
            capabilities:
              drop: [ALL]
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
            limits:
              memory: 256Mi
          volumeMounts:
            - name: cgroups
              mountPath: /host/sys/fs/cgroup
            - name: kubelet-configuration
              mountPath: /host/var/lib/kubelet/config.yaml
              readOnly: true
            - name: state
              mountPath: /var/lib/nodeqos
