apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector: {}
  allow:
    - addresses: [192.168.10.200-192.168.10.229, 192.168.20.200-192.168.20.229]
      realServers: [192.168.10.0/24, 192.168.20.0/24]
