{{- if .Values.realServer.enabled }}
# Restricts each agent to its own node, and there to the pods' readiness gate. RBAC cannot express
# this, so a stolen token could otherwise change the addresses and labels of any pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [pods/status]
    - apiGroups: [lvs-operator.io]
      apiVersions: [v1alpha1]
      operations: [CREATE, UPDATE]
      resources: [realservernodes, realservernodes/status]
  matchConditions:
  - name: agents
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "lvs-operator.realserver" . }}'
  # Variables are evaluated on use, so these never read a RealServerNode.
  variables:
  - name: status
    expression: dyn(object.status)
  - name: statusBefore
    expression: dyn(oldObject.status)
  - name: others
    expression: variables.status.?conditions.orValue([]).filter(c, c.type != 'lvs-operator.io/real-server-ready')
  - name: othersBefore
    expression: variables.statusBefore.?conditions.orValue([]).filter(c, c.type != 'lvs-operator.io/real-server-ready')
  validations:
  # The API server takes the node name from the pod's service account token.
  - expression: object.spec.nodeName in request.userInfo.extra['authentication.kubernetes.io/node-name']
    message: an agent may write only its own RealServerNode and the status of pods on its node
  - expression: >-
      request.resource.resource != 'pods' ||
      variables.status.all(k, k == 'conditions' || k in variables.statusBefore && variables.status[k] == variables.statusBefore[k]) &&
      variables.statusBefore.all(k, k == 'conditions' || k in variables.status) &&
      variables.others.all(c, c in variables.othersBefore) &&
      variables.othersBefore.all(c, c in variables.others)
    message: an agent may change only the condition lvs-operator.io/real-server-ready in the status of a pod
  # An update of the status can also change metadata.
  - expression: >-
      request.operation == 'CREATE' ||
      object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
      object.metadata.?annotations.orValue({}) == oldObject.metadata.?annotations.orValue({}) &&
      object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
      object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
    message: an agent may not change labels, annotations, owners or finalizers
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "lvs-operator.realserver" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
spec:
  policyName: {{ include "lvs-operator.realserver" . }}
  validationActions: [Deny]
{{- end }}
