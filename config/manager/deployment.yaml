# The manager. It only uses the API server, and forwarding does not depend on it. Additional
# replicas are standbys, and each needs its own node.
#
# Host ports:
#
#   port   bound to             purpose
#   7962   the node's address   metrics
#   7963   127.0.0.1            health
apiVersion: apps/v1
kind: Deployment
metadata:
  name: lvs-operator-manager
  labels:
    app.kubernetes.io/name: lvs-operator
    app.kubernetes.io/component: manager
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lvs-operator
      app.kubernetes.io/component: manager
  # The old pod must release its host ports first: there may be only one node.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lvs-operator
        app.kubernetes.io/component: manager
    spec:
      serviceAccountName: lvs-operator-manager
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        operator: Exists
      # Replaces a manager on a failed node after 30 s instead of the default 5 minutes.
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      priorityClassName: system-cluster-critical
      # Reaches the API server without depending on the pod network.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: manager
        image: lvs-operator.local/lvs-operator:dev
        imagePullPolicy: IfNotPresent
        command: [/manager]
        args:
        - --namespace=$(NAMESPACE)
        - --metrics-bind-address=[$(HOST_IP)]:7962
        - --health-bind-address=127.0.0.1:7963
        - --read-annotations=cilium,kube-vip,metallb,purelb
        - --directors=3
        - --director-labels=lvs-operator.io/director=true
        - --log-level=info
        env:
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        # Makes the Go runtime collect garbage before it reaches the memory limit.
        - name: GOMEMLIMIT
          valueFrom:
            resourceFieldRef:
              containerName: manager
              resource: limits.memory
              divisor: "1"
        ports:
        - name: metrics
          containerPort: 7962
        - name: health
          containerPort: 7963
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
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 3
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          requests:
            cpu: 20m
            memory: 64Mi
          limits:
            memory: 256Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
