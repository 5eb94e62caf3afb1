# The manager's permissions. Keep them in sync with
# charts/lvs-operator/templates/manager-rbac.yaml; test/install checks every rule.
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
# Services that need an address. admission-services.yaml restricts the patches.
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [services/status]
  verbs: [patch]
# Address assignments. Claims are not deleted, because they also record reservations.
- apiGroups: [lvs-operator.io]
  resources: [addressclaims]
  verbs: [get, list, watch, create, update]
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
# The manager labels director nodes. admission.yaml prevents other changes.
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
