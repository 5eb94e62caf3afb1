# Every value of the chart of 0305ef6, set to something other than its default.
image: {repository: example/lvs, tag: v1, pullPolicy: Always}
imagePullSecrets: [{name: pull}]
range: [192.168.11.230-240, "fd00:11::200/120"]
services: {enabled: true, withoutClass: false, directors: 2, readAnnotations: [metallb], logLevel: debug}
director:
  nodeSelector: {role: edge}
  tolerations: [{key: edge, operator: Equal, value: "yes", effect: NoExecute, tolerationSeconds: 60}]
  metricsPort: 1001
  healthPort: 1002
  resources: {requests: {cpu: "1", memory: 128Mi}, limits: {memory: 1Gi}}
  logLevel: warn
  kubeProxyExcludesVIPs: true
  podAnnotations: {a: b}
  podLabels: {c: d}
realServer:
  enabled: true
  nodeSelector: {role: web}
  tolerations: []
  criSocket: /run/k0s/containerd.sock
  netnsDir: /run/crio/netns
  metricsPort: 1003
  healthPort: 1004
  resources: {requests: {cpu: 50m}, limits: {memory: 512Mi}}
  logLevel: error
  podAnnotations: {e: f}
  podLabels: {g: h}
apiServer: {host: 192.168.11.10, port: 8443}
skipCRDCheck: true
uninstall: {timeout: 10m}
pool:
  name: edge
  interface: eth1
  election:
    groups: 2
    leaseDuration: 5s
    priorities: [{nodeSelector: {matchLabels: {rack: a}}, priority: 100}]
    preemption: {policy: Never, delay: 10s}
  connectionSync: {mode: Enabled, syncID: 7, interface: {name: eth2}, port: 8849, group: 224.0.0.82}
  notify: {url: "http://10.0.0.9:8080/lvs"}
  gossip: {port: 7000, probeInterval: 200ms}
  allow:
  - name: web
    services: OnRequest
    addresses: [192.168.11.200-192.168.11.220]
    realServers: [192.168.11.0/24]
    serviceSelector: {matchLabels: {tier: web}}
    namespaceSelector: {matchLabels: {team: web}}
