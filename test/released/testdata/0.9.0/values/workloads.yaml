# The values for the pods and for monitoring.
enabled: true
fullnameOverride: edge
commonLabels: {team: network}
crds: {enabled: true}
image: {repository: example/lvs, tag: v1, pullPolicy: Always, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
imagePullSecrets: [{name: pull}]
logFormat: json
range: 192.168.11.240-192.168.11.250
services: {internalClients: Auto, excludedStandby: true}
manager:
  replicas: 3
  nodeSelector: {role: control}
  tolerations: [{key: control, operator: Exists}]
  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}}
  metricsPort: 1005
  healthPort: 1006
  resources: {limits: {memory: 3Gi}}
  logLevel: debug
  priorityClassName: manager-priority
  extraArgs: [--manager-argument]
  extraEnv: [{name: MANAGER_VARIABLE, value: set}]
  extraVolumes: [{name: extra, hostPath: {path: /manager-path}}]
  extraVolumeMounts: [{name: extra, mountPath: /manager-mount}]
  podAnnotations: {manager-annotation: set}
  podLabels: {manager-label: set}
director:
  nodeSelector: {role: edge}
  tolerations: [{key: edge, operator: Equal, value: "yes", effect: NoExecute, tolerationSeconds: 61}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions: [{key: director-affinity, operator: Exists}]
  updateStrategy: {type: OnDelete}
  metricsPort: 1001
  healthPort: 1002
  resources: {requests: {cpu: 0.75, memory: 128Mi}, limits: {memory: 1Gi}}
  logLevel: warn
  connectionTableBits: 18
  kubeProxyExcludesVIPs: true
  priorityClassName: director-priority
  extraArgs: [--director-argument]
  extraEnv: [{name: DIRECTOR_VARIABLE, value: set}]
  extraVolumes: [{name: extra, hostPath: {path: /director-path}}]
  extraVolumeMounts: [{name: extra, mountPath: /director-mount}]
  podAnnotations: {director-annotation: set}
  podLabels: {director-label: set}
realServer:
  enabled: true
  nodeSelector: {role: web}
  tolerations: [{key: agent, operator: Exists}]
  updateStrategy: {rollingUpdate: {maxUnavailable: 17}}
  criSocket: /run/k0s/containerd.sock
  netnsDir: /run/crio/netns
  metricsPort: 1003
  healthPort: 1004
  resources: {requests: {cpu: 50m}, limits: {memory: 512Mi}}
  logLevel: error
  priorityClassName: agent-priority
  extraArgs: [--agent-argument]
  extraEnv: [{name: AGENT_VARIABLE, value: set}]
  extraVolumes: [{name: extra, hostPath: {path: /agent-path}}]
  extraVolumeMounts: [{name: extra, mountPath: /agent-mount}]
  podAnnotations: {agent-annotation: set}
  podLabels: {agent-label: set}
flowCache: {enabled: true, maxFlows: 131072}
monitoring:
  maxSeries: 777
  podMonitor: true
  prometheusRule: true
  interval: 45s
  scrapeTimeout: 12s
  relabelings: [{action: labeldrop, regex: target-label}]
  metricRelabelings: [{action: labeldrop, regex: metric-label}]
  disabledAlerts: [LVSDirectorsAbsent]
  grafanaDashboard: true
  labels: {team: ops}
aggregateRoles: true
apiServer: {host: 192.168.11.10, port: 8443}
skipCRDCheck: true
forceRevision: 7
uninstall: {timeout: 10m}
