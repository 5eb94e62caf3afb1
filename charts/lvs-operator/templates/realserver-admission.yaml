{{- if .Values.realServer.enabled }}
# Restricts each agent to its own node. RBAC cannot express this, so a stolen token could
# otherwise write the status of any pod.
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
  validations:
  # The API server takes the node name from the pod's service account token.
  - expression: object.spec.nodeName in request.userInfo.extra['authentication.kubernetes.io/node-name']
    message: an agent may write only its own RealServerNode and the status of pods on its node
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
