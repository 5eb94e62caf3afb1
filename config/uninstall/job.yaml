apiVersion: batch/v1
kind: Job
metadata:
  name: lvs-operator-uninstall
  labels:
    app.kubernetes.io/name: lvs-operator
    app.kubernetes.io/component: uninstall
spec:
  # The command has its own timeout and logs what it was waiting for, so retries would not help.
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lvs-operator
        app.kubernetes.io/component: uninstall
    spec:
      serviceAccountName: lvs-operator-uninstall
      restartPolicy: Never
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      # The Job must not be scheduled to a dead node, which has a NoExecute taint.
      - {operator: Exists, effect: NoSchedule}
      - {operator: Exists, key: node.kubernetes.io/not-ready}
      - {operator: Exists, key: node-role.kubernetes.io/control-plane}
      - {operator: Exists, key: node-role.kubernetes.io/etcd}
      - {operator: Exists, key: CriticalAddonsOnly}
      - {operator: Exists, key: node.cloudprovider.kubernetes.io/uninitialized}
      - {operator: Exists, key: node.cluster.x-k8s.io/uninitialized}
      - {operator: Exists, key: node.cilium.io/agent-not-ready}
      # Reaches the API server without depending on the pod network.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: uninstall
        image: lvs-operator.local/lvs-operator:dev
        imagePullPolicy: IfNotPresent
        command: [/director]
        args:
        - uninstall
        - --namespace=$(NAMESPACE)
        - --daemonset=lvs-operator-director
        - --realserver-daemonset=lvs-operator-realserver
        - --timeout=4m30s
        env:
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        # Makes kubectl describe show the end of the log after a failure.
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
          limits:
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
