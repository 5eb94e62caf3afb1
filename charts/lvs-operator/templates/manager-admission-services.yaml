{{- if include "lvs-operator.hasManager" . }}
# Restricts the Service fields that the manager can change. RBAC cannot express this, so a stolen
# token could otherwise redirect any Service through its selector or externalIPs. Status updates
# are covered because they can also change metadata.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "lvs-operator.manager" . }}-services
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [services, services/status]
  matchConditions:
  - name: managers
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "lvs-operator.manager" . }}'
  variables:
  - name: records
    expression: "['lvs-operator.io/assigned-addresses', 'lvs-operator.io/last-good-balancing']"
  - name: annotations
    expression: "object.metadata.?annotations.orValue({})"
  - name: annotationsBefore
    expression: "oldObject.metadata.?annotations.orValue({})"
  - name: finalizers
    expression: "object.metadata.?finalizers.orValue([])"
  - name: finalizersBefore
    expression: "oldObject.metadata.?finalizers.orValue([])"
  validations:
  - expression: >-
      object.spec == oldObject.spec &&
      object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
      object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
    message: the manager may not change the spec, labels or owners of a Service
  - expression: >-
      variables.annotations.all(k, k in variables.records || k in variables.annotationsBefore && variables.annotations[k] == variables.annotationsBefore[k]) &&
      variables.annotationsBefore.all(k, k in variables.records || k in variables.annotations)
    message: the manager may change only the annotations lvs-operator.io/assigned-addresses and lvs-operator.io/last-good-balancing of a Service
  - expression: >-
      variables.finalizers == variables.finalizersBefore ||
      variables.finalizers == variables.finalizersBefore.filter(f, f != 'service.kubernetes.io/load-balancer-cleanup')
    message: the manager may only remove the finalizer service.kubernetes.io/load-balancer-cleanup from a Service
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "lvs-operator.manager" . }}-services
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
spec:
  policyName: {{ include "lvs-operator.manager" . }}-services
  validationActions: [Deny]
{{- end }}
