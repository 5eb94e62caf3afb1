# Directors and agents. The CRDs are in config/crd, the manager is in config/manager, and
# config/samples has a DirectorPool.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- namespace.yaml
- ../rbac
- ../flowcontrol
- ../admission
- ../director
- ../realserver
