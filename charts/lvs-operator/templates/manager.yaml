{{- if include "lvs-operator.hasManager" . }}
{{- $keptFlags := include "lvs-operator.keptManagerFlags" . }}
{{- $manager := include "lvs-operator.managerValues" . | fromYaml }}
# The manager. It only uses the API server, and forwarding does not depend on it. Additional
# replicas are standbys, and each needs its own node.
#
# Default host ports:
#
#   port   bound to             purpose
#   7962   the node's address   metrics
#   7963   127.0.0.1            health
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.managerLabels" . | nindent 4 }}
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
spec:
  replicas: {{ $manager.replicas }}
  selector:
    matchLabels:
      {{- include "lvs-operator.managerLabels" . | nindent 6 }}
  # The old pod must release its host ports first: there may be only one node.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  template:
    metadata:
      labels:
        {{- include "lvs-operator.managerLabels" . | nindent 8 }}
        {{- include "lvs-operator.podLabels" (list $ $manager.podLabels) }}
      {{- with $manager.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "lvs-operator.manager" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- with $manager.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- $tolerations := $manager.tolerations | default list }}
      {{- if (.Values.controlPlane).address }}
      {{- /* No node is Ready before the network plugin runs, which may need the VIP. */}}
      {{- $tolerations = append $tolerations (dict "key" "node.kubernetes.io/not-ready" "operator" "Exists" "effect" "NoSchedule") }}
      {{- range include "lvs-operator.controlPlaneTaints" . | fromJsonArray }}
      {{- $tolerations = append $tolerations (dict "key" . "operator" "Exists") | uniq }}
      {{- end }}
      {{- end }}
      {{- with $tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $manager.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- else }}
      {{- if ($.Values.controlPlane).address }}
      # A worker cannot start a pod while the VIP is gone.
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference:
              matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      {{- end }}
      {{- end }}
      {{- with $manager.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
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
        image: {{ include "lvs-operator.image" . | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/manager]
        args:
        - --namespace=$(NAMESPACE)
        {{- include "lvs-operator.controlPlaneFlag" $ }}
        - --metrics-bind-address=[$(HOST_IP)]:{{ $manager.metricsPort }}
        - --health-bind-address=127.0.0.1:{{ $manager.healthPort }}
        {{- with $keptFlags }}
        {{- nindent 8 . }}
        {{- else }}
        - --read-annotations={{ join "," .Values.services.readAnnotations }}
        {{- end }}
        {{- if include "lvs-operator.choosesDirectors" . }}
        - --directors={{ .Values.services.directors }}
        - --director-labels={{ include "lvs-operator.directorLabels" . }}
        {{- with ((.Values.director.affinity).nodeAffinity).requiredDuringSchedulingIgnoredDuringExecution }}
        - {{ toJson . | printf "--director-affinity=%s" | toJson }}
        {{- end }}
        {{- end }}
        {{- /* These flags are passed even with their defaults, which depend on the image. A default does not override a kept flag. */}}
        {{- $excludedStandby := ne (toString .Values.services.excludedStandby) "false" }}
        {{- if not (and $keptFlags $excludedStandby) }}
        - --excluded-standby={{ $excludedStandby }}
        {{- end }}
        {{- $internalClients := .Values.services.internalClients | default "Auto" }}
        {{- if not (and $keptFlags (eq $internalClients "Auto")) }}
        - --internal-clients={{ $internalClients }}
        {{- end }}
        {{- with .Values.services.forwardingMethod }}
        - --services-forwarding-method={{ . }}
        {{- end }}
        {{- if .Values.services.followRanges }}
        - --services-follow-ranges
        {{- end }}
        {{- with .Values.services.extraClasses }}
        - --extra-classes={{ join "," . }}
        {{- end }}
        - --log-level={{ $manager.logLevel | default .Values.services.logLevel }}
        {{- include "lvs-operator.logFormatFlag" $ }}
        {{- if ternary (not (empty .Values.range)) .Values.services.withoutClass (kindIs "invalid" .Values.services.withoutClass) }}
        - --services-without-class
        {{- end }}
        {{- with $manager.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
        {{- with .Values.apiServer }}
        {{- if .host }}
        - name: KUBERNETES_SERVICE_HOST
          value: {{ .host | quote }}
        - name: KUBERNETES_SERVICE_PORT
          value: {{ .port | quote }}
        {{- end }}
        {{- end }}
        {{- include "lvs-operator.extraEnv" (list "manager" $manager.extraEnv) }}
        ports:
        - name: metrics
          containerPort: {{ $manager.metricsPort }}
        - name: health
          containerPort: {{ $manager.healthPort }}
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
          {{- toYaml $manager.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        {{- with $manager.extraVolumeMounts }}
        volumeMounts:
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $manager.extraVolumes }}
      volumes:
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end }}
