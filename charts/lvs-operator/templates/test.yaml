{{- if include "lvs-operator.hasManager" . }}
{{- $name := include "lvs-operator.manager" . | trimSuffix "manager" | printf "%stest" }}
{{- /* helm test: checks that pods on every node reach pods on every node through a Service's address. */}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.testRBACHook" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.testRBACHook" . | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services]
  verbs: [list, watch, create, delete]
- apiGroups: [apps]
  resources: [daemonsets]
  verbs: [list, watch, create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.testRBACHook" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
- kind: ServiceAccount
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    # The pod stays until the next test: Helm 3 deletes hooks before it reads their logs.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  serviceAccountName: {{ $name }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
  {{- toYaml . | nindent 2 }}
  {{- end }}
  restartPolicy: Never
  nodeSelector:
    kubernetes.io/os: linux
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
  - name: test
    image: {{ include "lvs-operator.image" . | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    command: [/manager]
    args: [test, --namespace=$(NAMESPACE), --pod=$(POD){{ with .Values.services.forwardingMethod }}, --services-forwarding-method={{ . }}{{ end }}]
    envFrom:
    - configMapRef:
        name: {{ include "lvs-operator.hooksIgnored" . }}
        optional: true
    env:
    - name: NAMESPACE
      valueFrom:
        fieldRef:
          fieldPath: metadata.namespace
    - name: POD
      valueFrom:
        fieldRef:
          fieldPath: metadata.name
    {{- with .Values.apiServer }}
    {{- if .host }}
    - name: KUBERNETES_SERVICE_HOST
      value: {{ .host | quote }}
    - name: KUBERNETES_SERVICE_PORT
      value: {{ .port | quote }}
    {{- end }}
    {{- end }}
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
{{- end }}
