apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector: {matchLabels: {lvs-operator.io/director: "true"}}
  ipvs: {persistenceAtZeroWeight: Keep}
  allow:
  - {name: logs, addresses: [192.168.11.228]}
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: logs
spec:
  addresses: [192.168.11.228]
  ports:
  - {name: syslog, port: 514, protocol: UDP}
  realServers:
  - {address: 192.168.11.135}
  healthChecks:
  - {type: UDP, interval: 5s, timeout: 4s, udp: {reply: Optional, onUnreachable: Fail}}
