apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector: {}
  allow:
  - {name: services, services: Automatic, addresses: [203.0.113.0/27, "2001:db8:113::/120"]}
  bgp:
    localASN: 64513
    peers:
    - {name: router, address: 192.168.11.1, asn: 64512, families: [IPv4, IPv6], passwordKey: router, bfd: {}}
