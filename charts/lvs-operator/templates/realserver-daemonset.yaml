{{- if and (.Values.flowCache).enabled (not .Values.realServer.enabled) }}
{{- fail "flowCache.enabled requires realServer.enabled, because the agents run the cache" }}
{{- end }}
{{- with .Values.realServer }}
{{- if .enabled }}
# The agents. They run on all nodes, because any node can have pods that are real servers.
#
# Default host ports:
#
#   port   bound to             purpose
#   7960   the node's address   metrics
#   7961   127.0.0.1            health
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "lvs-operator.realserver" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "lvs-operator.realserverLabels" $ | nindent 4 }}
    {{- include "lvs-operator.helmLabels" $ | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
spec:
  selector:
    matchLabels:
      {{- include "lvs-operator.realserverLabels" $ | nindent 6 }}
  # Forwarding continues while an agent restarts, so several nodes can be updated at once. Two
  # agents must never run on the same node.
  updateStrategy:
    {{- include "lvs-operator.updateStrategy" (list .updateStrategy "10%") | nindent 4 }}
  template:
    metadata:
      labels:
        {{- include "lvs-operator.realserverLabels" $ | nindent 8 }}
        {{- include "lvs-operator.podLabels" (list $ .podLabels) }}
      {{- with .podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "lvs-operator.realserver" $ }}
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- with .nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      # An agent must run on every node whose pods can be real servers.
      {{- with .tolerations }}
      tolerations:
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- include "lvs-operator.nodePriority" . }}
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
        image: {{ include "lvs-operator.image" $ | quote }}
        imagePullPolicy: {{ $.Values.image.pullPolicy }}
        command: [/realserver]
        args:
        - agent
        - --node-name=$(NODE_NAME)
        - --pod=$(POD_NAMESPACE)/$(POD_NAME)
        {{- include "lvs-operator.controlPlaneFlag" $ }}
        - --metrics-bind-address=[$(HOST_IP)]:{{ .metricsPort }}
        - --metrics-max-series={{ include "lvs-operator.maxSeries" $ }}
        - --health-bind-address=127.0.0.1:{{ .healthPort }}
        - --proc-sys-net=/host/proc/sys/net
        - --state-dir=/run/lvs-operator/agent
        - --log-level={{ .logLevel }}
        {{- include "lvs-operator.logFormatFlag" $ }}
        {{- if ($.Values.flowCache).enabled }}
        - --flow-cache
        {{- with $.Values.flowCache.maxFlows }}
        - --flow-cache-max-flows={{ int . }}
        {{- end }}
        {{- end }}
        {{- with .criSocket }}
        - --cri-socket={{ . }}
        {{- end }}
        {{- with .netnsDir }}
        - --netns-dir={{ . }}
        {{- end }}
        {{- with .extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
        {{- with $.Values.apiServer }}
        {{- if .host }}
        - name: KUBERNETES_SERVICE_HOST
          value: {{ .host | quote }}
        - name: KUBERNETES_SERVICE_PORT
          value: {{ .port | quote }}
        {{- end }}
        {{- end }}
        {{- include "lvs-operator.extraEnv" (list "realServer" .extraEnv) }}
        ports:
        - name: metrics
          containerPort: {{ .metricsPort }}
        - name: health
          containerPort: {{ .healthPort }}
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
          {{- toYaml .resources | nindent 10 }}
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
        {{- with .netnsDir }}
        - name: other-netns
          mountPath: {{ . }}
          mountPropagation: HostToContainer
          readOnly: true
        {{- end }}
        - name: proc-sys-net
          mountPath: /host/proc/sys/net
        - name: state
          mountPath: /run/lvs-operator/agent
        {{- if .criSocket }}
        - name: cri
          mountPath: {{ dir .criSocket }}
          readOnly: true
        {{- else }}
        - name: containerd
          mountPath: /run/containerd
          readOnly: true
        - name: crio
          mountPath: /run/crio
          readOnly: true
        - name: k3s
          mountPath: /run/k3s/containerd
          readOnly: true
        {{- end }}
        {{- with .extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
      # Pod network namespaces, including those created after the agent starts.
      - name: netns
        hostPath:
          path: /run/netns
          type: DirectoryOrCreate
      {{- with .netnsDir }}
      - name: other-netns
        hostPath:
          path: {{ . }}
          type: DirectoryOrCreate
      {{- end }}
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
      {{- if .criSocket }}
      - name: cri
        hostPath:
          path: {{ dir .criSocket }}
          type: DirectoryOrCreate
      {{- else }}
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
      {{- end }}
      {{- with .extraVolumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end }}
{{- end }}
