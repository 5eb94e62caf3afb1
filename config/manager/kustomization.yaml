# The manager, which gives Services of type LoadBalancer their addresses. A kustomization of your own
# names it beside config/default, and the image.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lvs-operator-system
resources:
- rbac.yaml
- admission.yaml
- admission-services.yaml
- deployment.yaml
