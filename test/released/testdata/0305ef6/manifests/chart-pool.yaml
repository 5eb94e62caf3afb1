# What the chart made of the README's values.
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
  labels:
    app.kubernetes.io/instance: lvs-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: "dev"
    helm.sh/chart: lvs-operator-0.0.0
spec:
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
  allow:
  - name: services
    services: Automatic
    addresses:
    - "192.168.11.200-192.168.11.220"
