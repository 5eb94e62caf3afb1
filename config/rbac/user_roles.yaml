# Roles for people. Nothing is bound to them. See docs/security.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lvs-operator-view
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
  name: lvs-operator-edit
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
  name: lvs-operator-live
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
