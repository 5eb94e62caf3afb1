apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata: {name: default}
spec:
  nodeSelector: {matchLabels: {lvs-operator.io/director: "true"}}
  allow:
  - name: office
    services: Automatic     # for each Service that asks for nothing
    addresses: ["192.168.11.200-192.168.11.220"]
  - name: public
    services: OnRequest     # only for those that ask for it
    addresses: ["198.51.100.8/29"]
    namespaceSelector: {matchLabels: {exposed: "true"}}
