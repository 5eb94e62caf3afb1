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
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
rules:
# The agent applies the directors' admission rules to determine which VIPs its pods need.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers, directorpools, directors, addressclaims]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [namespaces, nodes, pods]
  verbs: [get, list, watch]
# EndpointSlices are watched once a VirtualServer names a Service. The Service's selector shows
# whether a pod with a readiness gate will become an endpoint.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services]
  verbs: [get]
# Cilium's configuration shows whether replies bypass connection tracking. It is in another
# namespace, so a Role is not enough.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config]
  verbs: [get]
# The subject of this binding identifies Cilium's namespace.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [cilium]
  verbs: [get]
# The agent creates its RealServerNode. resourceNames cannot restrict create requests.
- apiGroups: [lvs-operator.io]
  resources: [realservernodes]
  verbs: [get, list, watch, create]
# The RealServerNode status and pod readiness gates are written by server-side apply, which needs
# patch.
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
