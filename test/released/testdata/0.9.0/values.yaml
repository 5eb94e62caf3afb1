# The chart's values.yaml, without its comments.
enabled: true
fullnameOverride: ""
commonLabels: {}
crds:
  enabled: false
image:
  repository: lvs-operator.local/lvs-operator
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
logFormat: text
range: null
controlPlane:
  address: null
  port: 6443
  extraPorts: []
services:
  enabled: false
  withoutClass: null
  extraClasses: []
  internalClients: Directors
  forwardingMethod: null
  followRanges: false
  directors: 3
  excludedStandby: false
  readAnnotations: [cilium, kube-vip, metallb, purelb]
  logLevel: info
manager:
  replicas: 1
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
  affinity: {}
  priorityClassName: system-cluster-critical
  metricsPort: 7962
  healthPort: 7963
  resources:
    requests:
      cpu: 20m
      memory: 64Mi
    limits:
      memory: 256Mi
  logLevel: ""
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
director:
  nodeSelector:
    lvs-operator.io/director: "true"
  tolerations:
  - operator: Exists
  affinity: {}
  priorityClassName: system-node-critical
  updateStrategy: {}
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  metricsPort: 7957
  healthPort: 7958
  resources:
    requests:
      cpu: 200m
      memory: 64Mi
    limits:
      memory: 512Mi
  logLevel: info
  connectionTableBits: 0
  kubeProxyExcludesVIPs: false
  podAnnotations: {}
  podLabels: {}
realServer:
  enabled: true
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
  - operator: Exists
  priorityClassName: system-node-critical
  updateStrategy: {}
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  criSocket: ""
  netnsDir: ""
  metricsPort: 7960
  healthPort: 7961
  resources:
    requests:
      cpu: 20m
      memory: 64Mi
    limits:
      memory: 256Mi
  logLevel: info
  podAnnotations: {}
  podLabels: {}
flowCache:
  enabled: false
  maxFlows: 65536
monitoring:
  maxSeries: 20000
  podMonitor: false
  prometheusRule: false
  interval: ""
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []
  disabledAlerts: []
  grafanaDashboard: false
  labels: {}
aggregateRoles: false
apiServer:
  host: ""
  port: 6443
skipCRDCheck: false
forceRevision: 0
uninstall:
  hook: true
  timeout: 4m30s
pool:
  name: default
  nodeSelector: {}
  interface: ""
  gateways: []
  egress: {}
  bgp: {}
  election: {}
  connectionSync: {}
  notify: {}
  gossip: {}
  announcement: {}
  ipvs: {}
  guard: ""
  passiveDetection: ""
  allow: null
