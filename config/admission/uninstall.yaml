# Restricts the uninstall Job to one annotation. RBAC cannot express this, so its token could
# otherwise grant any address. The policy is installed early, because it takes effect with a delay.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lvs-operator-uninstall
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [lvs-operator.io]
      apiVersions: [v1alpha1]
      operations: [UPDATE]
      resources: [directorpools]
  matchConditions:
  - name: uninstall
    expression: request.userInfo.username == 'system:serviceaccount:lvs-operator-system:lvs-operator-uninstall'
  variables:
  - name: annotations
    expression: "object.metadata.?annotations.orValue({})"
  - name: annotationsBefore
    expression: "oldObject.metadata.?annotations.orValue({})"
  validations:
  - expression: >-
      object.spec == oldObject.spec &&
      object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
      object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
      object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([]) &&
      variables.annotations.all(k, k == 'lvs-operator.io/removal' || k in variables.annotationsBefore && variables.annotations[k] == variables.annotationsBefore[k]) &&
      variables.annotationsBefore.all(k, k == 'lvs-operator.io/removal' || k in variables.annotations)
    message: the uninstall Job may change only the annotation lvs-operator.io/removal of a DirectorPool
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lvs-operator-uninstall
spec:
  policyName: lvs-operator-uninstall
  validationActions: [Deny]
