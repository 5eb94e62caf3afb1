# The permissions of the uninstall Job. This file is not generated. Keep it in sync with
# charts/lvs-operator/templates/uninstall.yaml; test/install checks every rule.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lvs-operator-uninstall
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lvs-operator-uninstall
rules:
# The Job annotates every DirectorPool.
- apiGroups: [lvs-operator.io]
  resources: [directorpools]
  verbs: [list, patch]
# The Job waits until all Directors are gone and no RealServerNode lists a VIP.
- apiGroups: [lvs-operator.io]
  resources: [directors, realservernodes]
  verbs: [list]
# The Job refuses to remove the API server's VIP.
- apiGroups: [lvs-operator.io]
  resources: [virtualservers]
  verbs: [list]
# The Job checks whether each Director's node exists and is selected, and finds the nodes that the
# manager labeled.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lvs-operator-uninstall
rules:
# The director DaemonSet's UID is the annotation's value. The agent DaemonSet's selector shows
# which nodes have no agent to clean up.
- apiGroups: [apps]
  resources: [daemonsets]
  resourceNames: [lvs-operator-director, lvs-operator-realserver]
  verbs: [get]
# The Job deletes the directors' Leases, whose names depend on pools and groups.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lvs-operator-uninstall
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lvs-operator-uninstall
subjects:
- kind: ServiceAccount
  name: lvs-operator-uninstall
  namespace: lvs-operator-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lvs-operator-uninstall
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lvs-operator-uninstall
subjects:
- kind: ServiceAccount
  name: lvs-operator-uninstall
  namespace: lvs-operator-system
