# What the chart made of the values that the README told to set.
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
  labels:
    app.kubernetes.io/managed-by: Helm
spec:
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
  allow:
  - addresses:
    - 192.168.11.200-192.168.11.220
    realServers:
    - 192.168.11.0/24
