apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: floating
spec:
  addresses: [192.168.11.209]
  ports:
  - {port: 1, endPort: 65535, protocol: TCP}
  - {port: 1, endPort: 65535, protocol: UDP}
  floating:
    failback: Enabled
  realServers:
  - {address: 192.168.11.135, weight: 150}
  - {address: 192.168.11.138, weight: 100}
  healthChecks:
  - {type: TCP, port: 80, interval: 1s, retryInterval: 200ms}
---
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata: {name: default}
spec:
  nodeSelector: {}
  allow:
  - addresses: [192.168.11.208]
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: default}}
    nodes:
      selector: {matchLabels: {example.com/ingress: "true"}}
      ports: [{port: 8080}]
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: ingress, namespace: default}
spec:
  addresses: [192.168.11.208]
  ports: [{port: 80, targetPort: 8080}]
  nodeSelector: {matchLabels: {example.com/ingress: "true"}}
  healthChecks: [{type: TCP}]
