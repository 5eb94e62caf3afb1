{{- /*
A hook that applies the chart's CustomResourceDefinitions before Helm applies anything else. They never become objects of
the release, so Helm needs no ownership of existing ones, and no uninstallation, rollback or change of values can delete
or downgrade them. The weights are below that of hooks-ignored.yaml, which must not remain after a failed Job.
*/ -}}
{{- if (.Values.crds).enabled }}
{{- $name := include "lvs-operator.director" . | trimSuffix "director" | printf "%scrds" }}
{{- $definitions := dict }}
{{- range $path, $_ := .Files.Glob "crds/*.yaml" }}
{{- $definition := $.Files.Get $path | fromYaml }}
{{- $_ := set $definitions $definition.metadata.name $definition }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.crdsHook" . | nindent 4 }}
data:
  {{- range $key, $definition := $definitions }}
  {{ $key }}.json: {{ toJson $definition | toJson }}
  {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.crdsHook" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.crdsHook" . | nindent 4 }}
rules:
# Server-side apply names the object in its URL, so resourceNames restricts create too.
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  resourceNames: {{ keys $definitions | sortAlpha | toJson }}
  verbs: [get, create, patch]
{{- if (.Values.controlPlane).address }}
# The Job looks for API servers on the control plane nodes.
- apiGroups: [""]
  resources: [nodes]
  verbs: [list]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    {{- include "lvs-operator.crdsHook" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
- kind: ServiceAccount
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
---
{{- $spec := include "lvs-operator.crdsSpec" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "lvs-operator.nameForSpec" (dict "name" $name "spec" (print $spec (toJson $definitions))) }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: lvs-operator
    app.kubernetes.io/component: crds
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    # A failed Job is kept for its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
{{- $spec }}
{{- end }}

{{- define "lvs-operator.crdsSpec" }}
{{- $name := include "lvs-operator.director" . | trimSuffix "director" | printf "%scrds" }}
  backoffLimit: 2
  # Below Helm's default timeout. A pod that cannot start must not run after the upgrade has failed.
  activeDeadlineSeconds: 270
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lvs-operator
        app.kubernetes.io/component: crds
        {{- include "lvs-operator.podLabels" (list $ dict) }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "lvs-operator.jobPod" . }}
      volumes:
      - name: crds
        configMap:
          name: {{ $name }}
      containers:
      - name: crds
        image: {{ include "lvs-operator.image" . | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/manager]
        args:
        - apply-crds
        - --directory=/crds
        {{- include "lvs-operator.controlPlaneFlag" $ }}
        volumeMounts:
        - name: crds
          mountPath: /crds
          readOnly: true
        env:
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        {{- include "lvs-operator.jobContainer" . }}
{{- end }}
