# The real-server agents. They run on all nodes: any may have pods that are real
# servers.
#
# Ports on the nodes' own network:
#
#   port   bound to             what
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
  # An agent leaves everything in place when it ends, so that a few may be replaced
  # at once, but never two at work on one node.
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
      # Wherever a pod runs that is to be a real server.
      tolerations:
      - operator: Exists
      priorityClassName: system-node-critical
      # For pods in the node's network, and so that no CNI has to work first.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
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
        # The Go runtime frees memory before the limit is reached.
        - name: GOMEMLIMIT
          valueFrom:
            resourceFieldRef:
              containerName: realserver
              resource: limits.memory
        # A connection to an API server that is gone is noticed after 7 s, not
        # after 45.
        - name: HTTP2_READ_IDLE_TIMEOUT_SECONDS
          value: "5"
        - name: HTTP2_PING_TIMEOUT_SECONDS
          value: "2"
        ports:
        - name: metrics
          containerPort: 7960
        - name: health
          containerPort: 7961
        # Neither asks the API server or waits for it.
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
        # SYS_ADMIN is what entering another network namespace takes, NET_ADMIN what
        # changing it does, NET_RAW what health checks by ICMP do.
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
      # The network namespaces of pods, and those that come later.
      - name: netns
        hostPath:
          path: /run/netns
          type: DirectoryOrCreate
      # A container's own /proc/sys is read-only unless it is privileged. The kernel
      # shows there the namespace of whoever opens a file.
      - name: proc-sys-net
        hostPath:
          path: /proc/sys/net
          type: Directory
      # What was found in pods before it was changed. It goes with a reboot, as the
      # pods' namespaces do.
      - name: state
        hostPath:
          path: /run/lvs-operator/agent
          type: DirectoryOrCreate
      # The folder of the container runtime's socket: the socket itself is made anew
      # when the runtime restarts. The folders of runtimes that a node lacks are
      # created and stay empty. All of /run would show the agent the sockets of
      # everything else too.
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
