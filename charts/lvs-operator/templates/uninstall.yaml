{{- if include "lvs-operator.hasUninstallHook" . }}
# The uninstall Job makes directors and agents clean up their nodes. The chart runs it as a pre-delete hook.
{{- $name := include "lvs-operator.uninstall" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- /* A rollback keeps the DaemonSet. Helm replaces and deletes this account first, which stops a leftover Job. */}}
    {{- include "lvs-operator.uninstallRBACHook" . | replace "pre-delete" "pre-delete,pre-rollback" | nindent 4 }}
    {{- /* The first releases of Argo CD 3.3 do not find pre-delete in a list. */}}
    argocd.argoproj.io/hook: PreDelete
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
# The Job annotates every DirectorPool.
- apiGroups: [lvs-operator.io]
  resources: [directorpools]
  verbs: [list, patch]
# The Job waits until all Directors are gone and no RealServerNode lists a VIP.
- apiGroups: [lvs-operator.io]
  resources: [directors, realservernodes]
  verbs: [list]
# The Job refuses to remove the API server's VIP.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [list]
# The Job checks whether each Director's node exists and is selected, and finds the nodes that the
# manager labeled.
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
# The director DaemonSet's UID is the annotation's value. The agent DaemonSet's selector shows
# which nodes have no agent to clean up.
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [{{ include "lvs-operator.director" . }}, {{ include "lvs-operator.realserver" . }}]
  verbs: [get]
# The Job compares its own creation time with that of the director DaemonSet.
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get]
# The Job deletes the directors' Leases, whose names depend on pools and groups.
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
  # The command has its own timeout and logs what it was waiting for, so retries would not help.
  backoffLimit: 0
  # A pod that cannot start must not run days later. The deadline deletes the pod and its log, so it exceeds
  # the command's timeout by two minutes.
  {{- $start := now }}
  activeDeadlineSeconds: {{ sub (dateModify .Values.uninstall.timeout $start).Unix $start.Unix | add 120 }}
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
        - name: UNINSTALL_JOB
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['batch.kubernetes.io/job-name']
        {{- include "lvs-operator.jobContainer" . }}
{{- end }}
