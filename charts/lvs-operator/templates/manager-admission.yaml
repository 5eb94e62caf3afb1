{{- if include "lvs-operator.choosesDirectors" . }}
# Restricts the manager to the director labels. RBAC cannot express this, so a stolen token could
# otherwise taint any node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "lvs-operator.manager" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [nodes]
  matchConditions:
  - name: managers
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "lvs-operator.manager" . }}'
  variables:
  - name: labels
    expression: "object.metadata.?labels.orValue({})"
  - name: labelsBefore
    expression: "oldObject.metadata.?labels.orValue({})"
  - name: annotations
    expression: "object.metadata.?annotations.orValue({})"
  - name: annotationsBefore
    expression: "oldObject.metadata.?annotations.orValue({})"
  validations:
  - expression: >-
      object.spec == oldObject.spec &&
      variables.labels.all(k, k in {{ include "lvs-operator.writtenLabels" . }} || k in variables.labelsBefore && variables.labels[k] == variables.labelsBefore[k]) &&
      variables.labelsBefore.all(k, k in {{ include "lvs-operator.writtenLabels" . }} || k in variables.labels) &&
      variables.annotations.all(k, k == 'lvs-operator.io/chosen-director' || k in variables.annotationsBefore && variables.annotations[k] == variables.annotationsBefore[k]) &&
      variables.annotationsBefore.all(k, k == 'lvs-operator.io/chosen-director' || k in variables.annotations)
    message: the manager may change only the node labels that select directors
  # The garbage collector deletes a Node whose owner is missing.
  - expression: >-
      object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
      object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
    message: the manager may not change the owners or finalizers of a Node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "lvs-operator.manager" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
spec:
  policyName: {{ include "lvs-operator.manager" . }}
  validationActions: [Deny]
{{- end }}
