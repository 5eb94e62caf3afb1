# The CRDs are generated from api/. Apply them before config/default.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- lvs-operator.io_virtualservers.yaml
- lvs-operator.io_addressclaims.yaml
- lvs-operator.io_directorpools.yaml
- lvs-operator.io_directors.yaml
- lvs-operator.io_realservernodes.yaml
