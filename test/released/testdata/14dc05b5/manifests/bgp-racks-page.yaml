apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata: {name: default}
spec:
  nodeSelector: {}
  allow:
  - {name: services, services: Automatic, addresses: [203.0.113.0/27]}
  bgp:
    localASN: 65020
    rackLabel: example.com/rack
    withdraw: WhenUnavailable
    peers:
    - {name: leaf-a, asn: 65010, bfd: {}, nodeSelector: {matchLabels: {example.com/rack: a}}}
    - {name: leaf-b, asn: 65011, bfd: {}, nodeSelector: {matchLabels: {example.com/rack: b}}, localASN: 65021}
