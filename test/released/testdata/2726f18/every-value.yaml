# Every value that the chart of 2726f18 added, set to something other than its default.
range: 192.168.11.230-240
services: {extraClasses: [example.com/old]}
manager:
  replicas: 3
  nodeSelector: {role: control}
  tolerations: [{key: control, operator: Exists}]
  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}}
  metricsPort: 1005
  healthPort: 1006
  resources: {limits: {memory: 3Gi}}
monitoring: {maxSeries: 777, podMonitor: true, prometheusRule: true, disabledAlerts: [LVSDirectorsAbsent], grafanaDashboard: true, labels: {team: ops}}
aggregateRoles: true
pool:
  gateways: [{address: 10.0.0.1}]
  bgp: {localASN: 64999, peers: [{name: router, address: 192.168.11.1, asn: 64512}]}
