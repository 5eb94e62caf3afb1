# Restricts the Secrets that directors can create. RBAC cannot express this, so a stolen token could
# otherwise request the token of another service account, under a name that directors may read.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "lvs-operator.director" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [secrets]
  matchConditions:
  - name: directors
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "lvs-operator.director" . }}'
  validations:
  - expression: object.metadata.name == 'lvs-gossip' && object.type == 'Opaque'
    message: a director may create only the Secret lvs-gossip, with the type Opaque
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "lvs-operator.director" . }}
  labels:
    {{- include "lvs-operator.helmLabels" . | nindent 4 }}
  {{- include "lvs-operator.keepOnDelete" $ }}
spec:
  policyName: {{ include "lvs-operator.director" . }}
  validationActions: [Deny]
