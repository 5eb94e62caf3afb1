apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector: {matchLabels: {lvs-operator.io/director: "true"}}
  egress: {podNetworks: [10.244.0.0/16]}
  gossip: {heartbeatInterval: 10ms}
  notify: {url: "http://10.0.0.9:8080/lvs", activeServers: Enabled, stateInterval: 30s}
  allow:
  - {name: mail, addresses: [192.168.11.225], egress: Allowed}
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: mail
spec:
  addresses: [192.168.11.225]
  ports:
  - {name: smtp, port: 25}
  podSelector: {matchLabels: {app: mail}}
  egress:
    podSelector: {matchLabels: {app: mail}}
    destinations: [198.51.100.0/24]
    except: [198.51.100.53]
    portsPerNode: 512
