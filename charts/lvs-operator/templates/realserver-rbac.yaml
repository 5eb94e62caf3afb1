{{- if .Values.realServer.enabled }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
---
# Keep these rules in sync with config/rbac, which explains them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
rules:
- apiGroups: [lvs-operator.io]
  resources: [virtualservers, directorpools, directors, addressclaims]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [namespaces, nodes, pods]
  verbs: [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services]
  verbs: [get]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config]
  verbs: [get]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [cilium]
  verbs: [get]
- apiGroups: [lvs-operator.io]
  resources: [realservernodes]
  verbs: [get, list, watch, create]
- apiGroups: [lvs-operator.io]
  resources: [realservernodes/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [pods/status]
  verbs: [patch]
- apiGroups: ["", events.k8s.io]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "lvs-operator.realserver" . }}
subjects:
- kind: ServiceAccount
  name: {{ include "lvs-operator.realserver" . }}
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
rules:
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [{{ include "lvs-operator.realserver" . }}]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "lvs-operator.realserver" . }}
subjects:
- kind: ServiceAccount
  name: {{ include "lvs-operator.realserver" . }}
  namespace: {{ .Release.Namespace }}
{{- end }}
