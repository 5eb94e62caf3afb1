{{- $prefix := include "lvs-operator.director" . | trimSuffix "director" -}}
# Roles for people. Nothing is bound to them. See docs/security.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $prefix }}view
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
    {{- if .Values.aggregateRoles }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    {{- end }}
rules:
- apiGroups: [lvs-operator.io]
  resources: [virtualservers, directors, realservernodes, addressclaims]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services]
  verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $prefix }}edit
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
    {{- if .Values.aggregateRoles }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    {{- end }}
rules:
- apiGroups: [lvs-operator.io]
  resources: [virtualservers, directors, realservernodes, addressclaims]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services]
  verbs: [get, list]
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [create, update, patch, delete]
---
# For administrators only: the pods use the host network, so port forwarding reaches every port of
# their nodes' loopback interfaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $prefix }}live
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [get, create]
- apiGroups: [""]
  resources: [pods, pods/log]
  verbs: [get, list]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list]
