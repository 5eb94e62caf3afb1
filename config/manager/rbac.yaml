# What the manager may do. The chart's copy is charts/lvs-operator/templates/manager-rbac.yaml;
# test/install pins every rule.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lvs-operator-manager
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lvs-operator-manager
rules:
# Which Services want an address. admission-services.yaml limits what it may patch.
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [services/status]
  verbs: [patch]
# Who has which address. No claim is deleted: an address is kept for who had it.
- apiGroups: [lvs-operator.io]
  resources: [addressclaims]
  verbs: [get, list, watch, create, update]
# It makes one for each address of a Service.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [get, list, watch, create, update, delete]
# Which addresses there are, for which namespaces, and which are those of nodes.
- apiGroups: [lvs-operator.io]
  resources: [directorpools, directors, realservernodes]
  verbs: [get, list, watch]
# It counts there how many addresses are used.
- apiGroups: [lvs-operator.io]
  resources: [directorpools/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [namespaces, nodes]
  verbs: [get, list, watch]
# Endpoints that are no pods, and pods whose answers Cilium sends past their node, are left to the
# cluster's own proxy.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config]
  verbs: [get, list, watch]
# The subject of this binding shows in which namespace Cilium is installed.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [cilium]
  verbs: [get, list, watch]
# It labels those that directors are to run on; admission.yaml lets it change nothing else of them.
- apiGroups: [""]
  resources: [nodes]
  verbs: [patch]
- apiGroups: ["", events.k8s.io]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lvs-operator-manager
rules:
# The Lease says which manager works. A name that does not exist yet can't be restricted by
# resourceNames.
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
  name: lvs-operator-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lvs-operator-manager
subjects:
- kind: ServiceAccount
  name: lvs-operator-manager
  namespace: lvs-operator-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lvs-operator-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lvs-operator-manager
subjects:
- kind: ServiceAccount
  name: lvs-operator-manager
  namespace: lvs-operator-system
