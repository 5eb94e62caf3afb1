# What a real-server agent may do. The chart's copy is
# charts/lvs-operator/templates/realserver-rbac.yaml; test/install pins every rule.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lvs-operator-realserver
rules:
# Which VIPs the pods of its node are to have: who may claim what is judged as
# directors judge it.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers, directorpools, directors, addressclaims]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [namespaces, nodes, pods]
  verbs: [get, list, watch]
# EndpointSlices are watched once a VirtualServer names a Service. A Service is
# read to know whether a pod that waits for its readiness gate becomes one of its
# endpoints.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services]
  verbs: [get]
# Whether Cilium lets answers of pods pass the node. It is in another namespace, where the
# installation has no Role.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [cilium-config]
  verbs: [get]
# The subject of this binding shows in which namespace Cilium is installed.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [cilium]
  verbs: [get]
# It makes the RealServerNode of its node. A name that does not exist yet can't be
# restricted by resourceNames.
- apiGroups: [lvs-operator.io]
  resources: [realservernodes]
  verbs: [get, list, watch, create]
# What it says is server-side applies, which are patches: what pods have, and the
# readiness gate of pods of its node that declare it.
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
# Whether the DaemonSet selects the node: an agent that nobody follows gives it back.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lvs-operator-realserver
rules:
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [lvs-operator-realserver]
  verbs: [get]
