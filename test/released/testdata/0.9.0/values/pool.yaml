# The values for the pool and for Services.
range: [192.168.11.230-240, "fd00:11::200/120"]
controlPlane: {address: null}
uninstall: {hook: false}
services:
  enabled: true
  withoutClass: false
  extraClasses: [example.com/old]
  internalClients: ClusterProxy
  forwardingMethod: ClusterProxy
  followRanges: true
  directors: 2
  readAnnotations: [metallb]
  logLevel: debug
pool:
  name: edge
  nodeSelector: {matchLabels: {pool-label: set}}
  interface: eth1
  gateways: [{address: 10.0.0.1}]
  egress: {podNetworks: [10.244.0.0/16]}
  bgp: {localASN: 64999, peers: [{name: router, address: 192.168.11.1, asn: 64512}]}
  election:
    groups: 1
    leaseDuration: 5s
    priorities: [{nodeSelector: {matchLabels: {rack: a}}, priority: 100}]
    preemption: {policy: Never, delay: 10s}
  connectionSync: {mode: Enabled, syncID: 7, interface: {name: eth2}, port: 8849, group: 224.0.0.82}
  notify: {url: "http://10.0.0.9:8080/lvs", activeServers: Enabled, stateInterval: 36s}
  gossip: {port: 7000, probeInterval: 200ms, heartbeatInterval: 30ms}
  announcement: {refreshInterval: 35s}
  ipvs: {tcpTimeout: 17m, persistenceAtZeroWeight: Keep}
  guard: Enabled
  passiveDetection: Disabled
  allow:
  - name: web
    services: OnRequest
    addresses: [192.168.11.200-192.168.11.220]
    realServers: [192.168.11.0/24]
    serviceSelector: {matchLabels: {tier: web}}
    namespaceSelector: {matchLabels: {team: web}}
  - {name: mail, addresses: 192.168.11.225, services: OnRequest, egress: Allowed}
