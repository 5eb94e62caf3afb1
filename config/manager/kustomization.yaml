# The manager, which assigns addresses to Services of type LoadBalancer. Add this base to your
# kustomization alongside config/default, and set the image.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lvs-operator-system
resources:
- rbac.yaml
- admission.yaml
- admission-services.yaml
- deployment.yaml
