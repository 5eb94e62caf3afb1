# A separate base without a namespace, because kustomize treats FlowSchema as a namespaced kind.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- flowschema.yaml
