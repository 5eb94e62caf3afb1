apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata: {name: default}
spec:
  nodeSelector: {matchLabels: {lvs-operator.io/director: "true"}}
  gateways:
  - {address: 10.0.0.1}
  allow:
  - addresses: [192.168.11.200]
    realServers: [10.0.0.0/24]
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: web}
spec:
  addresses: [192.168.11.200]
  ports:
  - {name: http, port: 80}
  forwardingMethod: NAT
  realServers:
  - {address: 10.0.0.11, port: 8080}
  - {address: 10.0.0.12, port: 8604}
  healthChecks:
  - {type: TCP}
