apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lvs-operator-system
resources:
- service_account.yaml
- role.yaml
- role_binding.yaml
- realserver_service_account.yaml
- realserver_role.yaml
- realserver_role_binding.yaml
- user_roles.yaml
