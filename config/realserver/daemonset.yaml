# The agents. They run on all nodes, because any node can have pods that are real servers.
#
# Host ports:
#
#   port   bound to             purpose
#   7960   the node's address   metrics
#   7961   127.0.0.1            health
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: lvs-operator-realserver
  labels:
    app.kubernetes.io/name: lvs-operator
    app.kubernetes.io/component: realserver
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: lvs-operator
      app.kubernetes.io/component: realserver
  # Forwarding continues while an agent restarts, so several nodes can be updated at once. Two
  # agents must never run on the same node.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
      maxSurge: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lvs-operator
        app.kubernetes.io/component: realserver
    spec:
      serviceAccountName: lvs-operator-realserver
      nodeSelector:
        kubernetes.io/os: linux
      # An agent must run on every node whose pods can be real servers.
      tolerations:
      - operator: Exists
      priorityClassName: system-node-critical
      # The agent configures the node's network namespace, and must not depend on the CNI plugin.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        # SELinux denies the default type, container_t, access to the host's /run.
        seLinuxOptions:
          type: spc_t
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: realserver
        image: lvs-operator.local/lvs-operator:dev
        imagePullPolicy: IfNotPresent
        command: [/realserver]
        args:
        - agent
        - --node-name=$(NODE_NAME)
        - --pod=$(POD_NAMESPACE)/$(POD_NAME)
        - --metrics-bind-address=[$(HOST_IP)]:7960
        - --metrics-max-series=20000
        - --health-bind-address=127.0.0.1:7961
        - --proc-sys-net=/host/proc/sys/net
        - --state-dir=/run/lvs-operator/agent
        - --log-level=info
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        # Makes the Go runtime collect garbage before it reaches the memory limit.
        - name: GOMEMLIMIT
          valueFrom:
            resourceFieldRef:
              containerName: realserver
              resource: limits.memory
              divisor: "1"
        # Detects a dead API server connection after 10 s instead of 45 s.
        - name: HTTP2_READ_IDLE_TIMEOUT_SECONDS
          value: "5"
        - name: HTTP2_PING_TIMEOUT_SECONDS
          value: "5"
        ports:
        - name: metrics
          containerPort: 7960
        - name: health
          containerPort: 7961
        # Neither probe depends on the API server.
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
          requests:
            cpu: 20m
            memory: 64Mi
          limits:
            memory: 256Mi
        # SYS_ADMIN enters pod network namespaces, NET_ADMIN configures them, and NET_RAW sends
        # ICMP health checks.
        securityContext:
          runAsUser: 0
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
            add: [NET_ADMIN, NET_RAW, SYS_ADMIN]
        volumeMounts:
        - name: netns
          mountPath: /run/netns
          mountPropagation: HostToContainer
          readOnly: true
        - name: proc-sys-net
          mountPath: /host/proc/sys/net
        - name: state
          mountPath: /run/lvs-operator/agent
        - name: containerd
          mountPath: /run/containerd
          readOnly: true
        - name: crio
          mountPath: /run/crio
          readOnly: true
        - name: k3s
          mountPath: /run/k3s/containerd
          readOnly: true
      volumes:
      # Pod network namespaces, including those created after the agent starts.
      - name: netns
        hostPath:
          path: /run/netns
          type: DirectoryOrCreate
      # /proc/sys is read-only in an unprivileged container. Files in this mount refer to the
      # network namespace of the thread that opens them.
      - name: proc-sys-net
        hostPath:
          path: /proc/sys/net
          type: Directory
      # The pods' original settings. A reboot clears them along with the pods' namespaces.
      - name: state
        hostPath:
          path: /run/lvs-operator/agent
          type: DirectoryOrCreate
      # Mounts the socket's directory, because the runtime recreates the socket when it restarts.
      # Directories of absent runtimes are created and stay empty. Mounting all of /run would
      # expose unrelated sockets.
      - name: containerd
        hostPath:
          path: /run/containerd
          type: DirectoryOrCreate
      - name: crio
        hostPath:
          path: /run/crio
          type: DirectoryOrCreate
      - name: k3s
        hostPath:
          path: /run/k3s/containerd
          type: DirectoryOrCreate
