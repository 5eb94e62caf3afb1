apiVersion: v1
kind: List
items:
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    name: general
  spec:
    addresses:
    - 192.0.2.10 - 192.0.2.20
    - 2001:DB8::1/120
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    name: tenants
    labels: {mode: l2}
  spec:
    addresses: ["198.51.100.0/28"]
    autoAssign: false
    serviceAllocation:
      priority: 10
      namespaces: [shop, blog]
      serviceSelectors:
      - matchLabels: {tier: web}
      - matchLabels: {public: "true"}
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata: {name: routed}
  spec:
    addresses: [203.0.113.0/24]
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan}
spec:
  ipAddressPools: [general]
  ipAddressPoolSelectors:
  - matchLabels: {mode: l2}
  interfaces:
  - eth1
  nodeSelectors:
  - matchLabels: {kubernetes.io/hostname: a}
  - matchLabels: {kubernetes.io/hostname: b}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: router}
spec: {password: s3cret}
