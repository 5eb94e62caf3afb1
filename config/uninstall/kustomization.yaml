# The cleanup Job to run before deleting the operator. Set the image in your own kustomization, as
# described in docs/guides/uninstall.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lvs-operator-system
resources:
- rbac.yaml
- job.yaml
