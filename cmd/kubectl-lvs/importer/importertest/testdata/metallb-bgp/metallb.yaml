apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: public}
spec: {addresses: [203.0.113.16/28]}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: private}
spec: {addresses: [10.9.0.16/28]}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: all}
spec: {peers: [core, other-as], localPref: 150, communities: [internal, "large:64513:1:70000"], aggregationLength: 32}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: upstream}
spec: {peers: [edge], ipAddressPools: [public], communities: [unknown], aggregationLength: 28}
---
apiVersion: metallb.io/v1beta1
kind: Community
metadata: {name: names}
spec: {communities: [{name: internal, value: "65535:65281"}]}
---
apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata: {name: fast}
spec: {receiveInterval: 100, transmitInterval: 200}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: core}
spec:
  myASN: 64513
  peerASN: 64513
  peerAddress: 192.168.11.1
  holdTime: 90s
  keepaliveTime: 30s
  password: s3cret
  bfdProfile: fast
  dualStackAddressFamily: true
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: edge}
spec:
  myASN: 64513
  peerASN: 4200000000
  peerAddress: 192.168.12.1
  peerPort: 1179
  sourceAddress: 192.168.11.21
  ebgpMultiHop: true
  passwordSecret: {}
  nodeSelectors: [{matchLabels: {kubernetes.io/hostname: lb-1}}]
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: other-as}
spec: {myASN: 64600, peerASN: 64512, peerAddress: 192.168.11.2}
