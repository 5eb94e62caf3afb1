# The directors. nodeSelector determines where they run, and each DirectorPool selects its members
# among them.
#
# Host ports:
#
#   port   bound to                 purpose
#   7956   announcement interface   gossip (TCP and UDP); must be open between directors
#   7957   the node's address       metrics
#   7958   127.0.0.1                health
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: lvs-operator-director
  labels:
    app.kubernetes.io/name: lvs-operator
    app.kubernetes.io/component: director
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: lvs-operator
      app.kubernetes.io/component: director
  # Two directors must never run on the same node, because both would program its kernel.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  # Gives a new director time to take its VIPs back before the next one is stopped.
  minReadySeconds: 10
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lvs-operator
        app.kubernetes.io/component: director
    spec:
      serviceAccountName: lvs-operator-director
      nodeSelector:
        lvs-operator.io/director: "true"
      # A director keeps running when its node is cordoned, under pressure or unreachable.
      tolerations:
      - operator: Exists
      priorityClassName: system-node-critical
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      # Long enough to hand over all VIPs.
      terminationGracePeriodSeconds: 30
      securityContext:
        # SELinux denies the default type, container_t, access to the host's /run.
        seLinuxOptions:
          type: spc_t
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: director
        image: lvs-operator.local/lvs-operator:dev
        imagePullPolicy: IfNotPresent
        command: [/director]
        # The brackets allow an IPv6 node address.
        args:
        - --node-name=$(NODE_NAME)
        - --namespace=$(NAMESPACE)
        - --pod-uid=$(POD_UID)
        - --metrics-bind-address=[$(HOST_IP)]:7957
        - --metrics-max-series=20000
        - --health-bind-address=127.0.0.1:7958
        - --proc-sys-net=/host/proc/sys/net
        - --state-dir=/run/lvs-operator
        - --log-level=info
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: POD_UID
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        # Makes the Go runtime collect garbage before it reaches the memory limit.
        - name: GOMEMLIMIT
          valueFrom:
            resourceFieldRef:
              containerName: director
              resource: limits.memory
              divisor: "1"
        # Detects a dead API server connection after 10 s instead of 45 s.
        - name: HTTP2_READ_IDLE_TIMEOUT_SECONDS
          value: "5"
        - name: HTTP2_PING_TIMEOUT_SECONDS
          value: "5"
        ports:
        - name: metrics
          containerPort: 7957
        - name: health
          containerPort: 7958
        # The default of the DirectorPool's spec.gossip.port.
        - name: gossip
          containerPort: 7956
        - name: gossip-udp
          containerPort: 7956
          protocol: UDP
        # Checks the kernel worker. It does not depend on the API server.
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            port: health
            path: /healthz
          periodSeconds: 15
          timeoutSeconds: 15
          failureThreshold: 4
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            port: health
            path: /readyz
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 3
        resources:
          # There is no CPU limit, because a throttled director loses its Leases. The request
          # guarantees CPU time on a busy node.
          requests:
            cpu: 200m
            memory: 64Mi
          limits:
            memory: 512Mi
        securityContext:
          runAsUser: 0
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
            add: [NET_ADMIN, NET_RAW]
        volumeMounts:
        - name: proc-sys-net
          mountPath: /host/proc/sys/net
        - name: state
          mountPath: /run/lvs-operator
      volumes:
      # /proc/sys is read-only in an unprivileged container.
      - name: proc-sys-net
        hostPath:
          path: /proc/sys/net
          type: Directory
      # The checkpoint, which lets a director restart without the API server. A reboot clears it
      # along with the kernel's tables.
      - name: state
        hostPath:
          path: /run/lvs-operator
          type: DirectoryOrCreate
