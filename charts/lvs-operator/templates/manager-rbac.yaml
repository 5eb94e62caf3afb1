{{- if include "lvs-operator.hasManager" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
---
# Keep these rules in sync with config/manager, which explains them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "lvs-operator.manager" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [services/status]
  verbs: [patch]
- apiGroups: [lvs-operator.io]
  resources: [addressclaims]
  verbs: [get, list, watch, create, update]
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [get, list, watch, create, update, delete]
- apiGroups: [lvs-operator.io]
  resources: [directorpools, directors, realservernodes]
  verbs: [get, list, watch]
- apiGroups: [lvs-operator.io]
  resources: [directorpools/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [namespaces, nodes]
  verbs: [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config]
  verbs: [get, list, watch]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [cilium]
  verbs: [get, list, watch]
{{- if include "lvs-operator.choosesDirectors" . }}
- apiGroups: [""]
  resources: [nodes]
  verbs: [patch]
{{- end }}
- apiGroups: ["", events.k8s.io]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [lvs-manager]
  verbs: [get, update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "lvs-operator.manager" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "lvs-operator.manager" . }}
subjects:
- kind: ServiceAccount
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "lvs-operator.manager" . }}
subjects:
- kind: ServiceAccount
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
{{- end }}
