apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: calls
spec:
  addresses: [192.168.11.226]
  ports:
  - {name: sip, port: 5060, protocol: UDP}
  podSelector: {matchLabels: {app: calls}}
  drain: {udpFlows: Keep}
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: proxies
spec:
  addresses: [192.168.11.227]
  ports:
  - {name: all, port: 1, endPort: 65535}
  realServers:
  - {address: 192.168.11.135}
  - {address: 192.168.11.138}
  healthChecks:
  - {type: VIP, port: 443}
  drain: {udpFlows: Move}
