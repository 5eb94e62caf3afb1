# Gives the directors' Lease requests the priority of the cluster's own leader elections, so that
# a busy controller cannot make a director lose its Lease.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: lvs-operator-director
spec:
  priorityLevelConfiguration:
    name: leader-election
  # Matches after the schemas for cluster components (100) and before the one for all service
  # accounts (9000).
  matchingPrecedence: 200
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: lvs-operator-director
        namespace: lvs-operator-system
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      resources: [leases]
      verbs: [get, list, watch, create, update]
      namespaces: [lvs-operator-system]
