apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: web
  namespace: default
spec:
  addresses: [192.168.11.200]
  ports:
  - {name: http, port: 80}
  scheduler: wrr
  realServers:
  - {address: 192.168.11.135, weight: 1}
  - {address: 192.168.11.138, weight: 2}
  healthChecks:
  - {type: TCP, interval: 2s}
