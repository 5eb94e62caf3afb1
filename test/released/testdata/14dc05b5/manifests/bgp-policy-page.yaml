apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata: {name: default}
spec:
  nodeSelector: {}
  allow:
  - addresses: [203.0.113.0/24, 192.168.11.240/29]
  bgp:
    localASN: 64513
    withdraw: WhenUnavailable
    peers:
    - {name: edge, address: 192.168.11.1, asn: 64512}
    - {name: office, address: 192.168.11.2, asn: 64514}
    ranges:
    - addresses: [203.0.113.0/24]
      peers: [edge]
      communities: [no-export]
      aggregate: {ipv4PrefixLength: 24, communities: ["64512:100"]}
    - addresses: [192.168.11.240/29]
      announce: L2
