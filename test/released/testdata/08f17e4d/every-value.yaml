# Every value that the chart of 08f17e4d added. All but enabled differ from their defaults.
enabled: true
fullnameOverride: edge
commonLabels: {team: network}
crds: {enabled: true}
forceRevision: 7
range: 192.168.11.240-192.168.11.250
image:
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
manager:
  priorityClassName: manager-priority
  logLevel: debug
  extraArgs: [--manager-argument]
  podAnnotations: {manager-annotation: set}
  podLabels: {manager-label: set}
director:
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions: [{key: director-affinity, operator: Exists}]
  priorityClassName: director-priority
  updateStrategy: {type: OnDelete}
  extraArgs: [--director-argument]
realServer:
  priorityClassName: agent-priority
  updateStrategy:
    rollingUpdate: {maxUnavailable: 17}
  extraArgs: [--agent-argument]
flowCache: {enabled: true, maxFlows: 131072}
monitoring:
  podMonitor: true
  interval: 45s
  scrapeTimeout: 12s
  relabelings: [{action: labeldrop, regex: target-label}]
  metricRelabelings: [{action: labeldrop, regex: metric-label}]
pool:
  nodeSelector:
    matchLabels: {pool-label: set}
  announcement: {refreshInterval: 35s}
  ipvs: {tcpTimeout: 2h}
  guard: Enabled
  passiveDetection: Disabled
