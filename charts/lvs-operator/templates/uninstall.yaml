{{- if include "lvs-operator.hasUninstallHook" . }}
# A pre-delete hook that makes directors and agents clean up their nodes. Keep these objects in
# sync with config/uninstall.
{{- $name := include "lvs-operator.uninstall" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.uninstallRBACHook" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.uninstallRBACHook" . | nindent 4 }}
rules:
- apiGroups: [lvs-operator.io]
  resources: [directorpools]
  verbs: [list, patch]
- apiGroups: [lvs-operator.io]
  resources: [directors, realservernodes]
  verbs: [list]
# The Job refuses to remove the API server's VIP.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [list]
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.uninstallRBACHook" . | nindent 4 }}
rules:
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [{{ include "lvs-operator.director" . }}, {{ include "lvs-operator.realserver" . }}]
  verbs: [get]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.uninstallRBACHook" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
- kind: ServiceAccount
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.uninstallRBACHook" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
- kind: ServiceAccount
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "lvs-operator.nameForSpec" (dict "name" $name "spec" (include "lvs-operator.uninstallSpec" .)) }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.uninstallLabels" . | nindent 4 }}
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    # A failed Job is kept for its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
{{- include "lvs-operator.uninstallSpec" . }}
{{- end }}

{{- define "lvs-operator.uninstallSpec" }}
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "lvs-operator.uninstallLabels" . | nindent 8 }}
        {{- include "lvs-operator.podLabels" (list $ dict) }}
    spec:
      serviceAccountName: {{ include "lvs-operator.uninstall" . }}
      {{- include "lvs-operator.jobPod" . }}
      containers:
      - name: uninstall
        image: {{ include "lvs-operator.image" . | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/director]
        args:
        - uninstall
        - --namespace=$(NAMESPACE)
        {{- include "lvs-operator.controlPlaneFlag" $ }}
        - --daemonset={{ include "lvs-operator.director" . }}
        - --realserver-daemonset={{ include "lvs-operator.realserver" . }}
        - --timeout={{ .Values.uninstall.timeout }}
        envFrom:
        - configMapRef:
            name: {{ include "lvs-operator.hooksIgnored" . }}
            optional: true
        env:
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        {{- include "lvs-operator.jobContainer" . }}
{{- end }}
