{{- if include "lvs-operator.hasManager" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "lvs-operator.manager" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "lvs-operator.manager" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
rules:
# Services that need an address. An admission policy restricts the patches.
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [services/status]
  verbs: [patch]
# Address assignments. Only services.followRanges deletes claims, which also record reservations.
- apiGroups: [lvs-operator.io]
  resources: [addressclaims]
  verbs: [get, list, watch, create, update, delete]
# The manager creates a VirtualServer for each address of a Service.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [get, list, watch, create, update, delete]
# Address ranges, the namespaces that may use them, and node addresses.
- apiGroups: [lvs-operator.io]
  resources: [directorpools, directors, realservernodes]
  verbs: [get, list, watch]
# Address usage.
- apiGroups: [lvs-operator.io]
  resources: [directorpools/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [namespaces, nodes]
  verbs: [get, list, watch]
# Services are delegated to kube-proxy if an endpoint is not a pod, or if Cilium bypasses
# connection tracking.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config]
  verbs: [get, list, watch]
# The subject of this binding identifies Cilium's namespace.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [cilium]
  verbs: [get, list, watch]
{{- if include "lvs-operator.choosesDirectors" . }}
# The manager labels director nodes. An admission policy prevents other changes.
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
# Leader election. resourceNames cannot restrict create requests.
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
