apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: ftp}
spec:
  addresses: [192.168.11.200]
  ports:
  - {name: control, port: 21}
  - {name: passive, port: 50000, endPort: 50100}
  persistence: {timeout: 300s, scope: VirtualServer}
  realServers:
  - {address: 192.168.11.135}
  - {address: 192.168.11.138}
  healthChecks:
  - {type: TCP, port: 21}
