# Default values. values.schema.json rejects unknown keys. See docs/reference/chart-values.md.
# For a new installation, copy examples/values.yaml instead of this file.

# For the condition of an umbrella chart's dependency. It has no other use.
enabled: true

# Replaces the prefix of all object names, which is the release's name plus lvs-operator if that
# lacks it. It cannot change after the installation.
fullnameOverride: ""

# Additional labels for all objects and pods, except the CustomResourceDefinitions. Selectors do not use them.
commonLabels: {}

crds:
  # Upgrade the CustomResourceDefinitions with the release, in a Job that runs first. They are never
  # deleted or downgraded. Helm creates missing ones on installation in either case.
  enabled: false

image:
  # Image name without the tag. The registry lvs-operator.local is a placeholder; use your own.
  repository: lvs-operator.local/lvs-operator
  # Image tag. Defaults to dev, also after helm package. Only in the chart of a release does it default to that version.
  tag: ""
  # Image digest, as sha256:HEX. It takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent

# Image pull Secrets, as [{name: NAME}].
imagePullSecrets: []

# The format of the logs of directors, agents and the manager: text or json.
logFormat: text

# Addresses for Services of type LoadBalancer, such as 192.168.11.200-192.168.11.220 or
# 192.168.11.192/27. For several ranges, use a list: --set 'range={FIRST,SECOND}'.
# Setting it installs the manager and adds the addresses to the DirectorPool.
# An upgrade without this value keeps a pool that is in use. To delete the pool, set it to "".
range: null

# A VIP for this cluster's API servers. Read docs/guides/control-plane.md first.
controlPlane:
  # The VIP. Setting it installs the manager, which makes all control plane nodes directors.
  address: null
  # The port of the API servers and of the VIP.
  port: 6443
  # Further TCP ports of the control plane nodes, such as [9345] for RKE2.
  extraPorts: []

services:
  # Install the manager even without range, for ranges in pool.allow or your own DirectorPools.
  enabled: false
  # Assign addresses to Services without a loadBalancerClass. null means true if range is set.
  # Services of the class lvs-operator.io/lvs always get an address.
  withoutClass: null
  # Additional loadBalancerClass values to handle, such as that of a previous load balancer.
  # The class of an existing Service is immutable.
  extraClasses: []
  # What handles connections from pods and nodes to a Service's address: Directors, ClusterProxy or Auto.
  # Auto, which is recommended, uses kube-proxy for the Services that need no feature of the directors. With
  # ClusterProxy, NetworkPolicies treat client pods as they do behind MetalLB. See docs/guides/network-plugins.md.
  internalClients: Directors
  # ClusterProxy lets kube-proxy forward all Services, for nodes behind a VPN or an anti-spoofing filter. Pods then see
  # a node's address instead of the client's, and a failover ends open connections. A Service's annotation takes
  # precedence, and a Service with the policy Local, egress or balancing settings keeps the directors' forwarding.
  # Setting or removing the value keeps the Services' addresses, but can end their open connections.
  forwardingMethod: null
  # Replace an automatically assigned address that is no longer in any range, as after a change of the IPv6 prefix.
  # Connections to the old address end. Requested addresses stay, and a missing pool or family moves nothing.
  followRanges: false
  # Number of nodes that the manager labels as directors if you have labeled none. 0 disables this.
  directors: 3
  # Let a node with the label node.kubernetes.io/exclude-from-external-load-balancers, such as a control plane node,
  # become the standby if only one other node can be a director. This is recommended; open that node's firewall first.
  excludedStandby: false
  # Load balancers whose Service annotations are honored. lvs-operator.io annotations take precedence.
  readAnnotations: [cilium, kube-vip, metallb, purelb]
  # The manager's log level: debug, info, warn or error.
  logLevel: info

# The Deployment that assigns addresses to Services. Forwarding does not depend on it.
manager:
  # One replica is the leader and the others are standbys. Each needs its own node, because
  # they use host ports.
  replicas: 1
  nodeSelector:
    kubernetes.io/os: linux
  # A manager on a failed node is replaced after 30 s instead of the default 5 minutes.
  tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
  affinity: {}
  priorityClassName: system-cluster-critical
  # Metrics port on the node's address.
  metricsPort: 7962
  # Liveness and readiness port on 127.0.0.1.
  healthPort: 7963
  resources:
    # The memory limit is required: it sets GOMEMLIMIT.
    requests:
      cpu: 20m
      memory: 64Mi
    limits:
      memory: 256Mi
  # Log level: debug, info, warn or error. Defaults to services.logLevel.
  logLevel: ""
  # Additional command-line arguments.
  extraArgs: []
  # Additional environment variables, volumes and mounts, as in a pod.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Additional pod annotations and labels.
  podAnnotations: {}
  podLabels: {}

# The DaemonSet that programs IPVS and announces the VIPs.
director:
  # Nodes that run a director. Each DirectorPool selects its members among them. Additional keys
  # restrict the manager's choice: it adds lvs-operator.io/director only to nodes that match them.
  nodeSelector:
    lvs-operator.io/director: "true"
  # By default, directors tolerate all taints.
  tolerations:
  - operator: Exists
  # Prefer nodeSelector, because a director that affinity evicts does not restore its node.
  affinity: {}
  priorityClassName: system-node-critical
  # Defaults to {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}. maxSurge must be 0.
  updateStrategy: {}
  # Additional command-line arguments.
  extraArgs: []
  # Additional environment variables, volumes and mounts, as in a pod.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Metrics port on the node's address.
  metricsPort: 7957
  # Liveness and readiness port on 127.0.0.1.
  healthPort: 7958
  resources:
    # A director that gets no CPU time for a Lease duration loses the Lease. The CPU request
    # guarantees its share on a busy node, and a CPU limit is not allowed. The memory limit is
    # required: it sets GOMEMLIMIT.
    requests:
      cpu: 200m
      memory: 64Mi
    limits:
      memory: 512Mi
  # Log level: debug, info, warn or error.
  logLevel: info
  # The IPVS connection table gets 2^N buckets when the module ip_vs is next loaded. N is from 8 to 20;
  # 0 keeps the kernel's default, usually 12. An init container then writes to the host's
  # /run/modprobe.d, which is equivalent to root on the node. See docs/guides/sizing.md.
  connectionTableBits: 0
  # Deprecated and no longer required. Avoids firewall marks if kube-proxy runs in ipvs mode and
  # its ipvs.excludeCIDRs covers every VIP.
  kubeProxyExcludesVIPs: false
  # Additional pod annotations and labels.
  podAnnotations: {}
  podLabels: {}

# The agents, which prepare pods as real servers (docs/guides/pods.md). Without them, pods cannot
# be real servers.
realServer:
  enabled: true
  # Nodes that run an agent. Include every node whose pods are real servers.
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
  - operator: Exists
  priorityClassName: system-node-critical
  # Defaults to {type: RollingUpdate, rollingUpdate: {maxUnavailable: 10%}}. maxSurge must be 0.
  updateStrategy: {}
  # Additional command-line arguments.
  extraArgs: []
  # Additional environment variables, volumes and mounts, as in a pod.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Path of the container runtime's socket; its directory is mounted. If empty, the agent detects
  # the socket of K3s, RKE2, containerd or CRI-O. Without a socket, the agent still becomes Ready
  # but cannot prepare pods for direct routing.
  criSocket: ""
  # Directory of the pod network namespaces, if it is not /run/netns. With containerd's
  # netns_mounts_under_state_dir, use /run/containerd/io.containerd.grpc.v1.cri/netns. With CRI-O's
  # namespaces_dir, use its subdirectory netns.
  netnsDir: ""
  # Metrics port on the node's address.
  metricsPort: 7960
  # Liveness and readiness port on 127.0.0.1.
  healthPort: 7961
  resources:
    # The memory limit is required: it sets GOMEMLIMIT.
    requests:
      cpu: 20m
      memory: 64Mi
    limits:
      memory: 256Mi
  # Log level: debug, info, warn or error.
  logLevel: info
  # Additional pod annotations and labels.
  podAnnotations: {}
  podLabels: {}

flowCache:
  # Forward the packets of open flows with eBPF, past IPVS and netfilter. The agents run the cache, so
  # director nodes need one too. See docs/guides/flow-cache.md.
  enabled: false
  # The flows that each node caches. Each takes 232 bytes of the agent's memory limit.
  maxFlows: 65536

# See docs/guides/monitoring.md.
monitoring:
  # Limit for the series about VirtualServers and real servers, on each director and agent. A port
  # needs up to 6, each of its servers 6, and each check of a server 2. 0 disables them.
  maxSeries: 20000
  # Create a PodMonitor and a PrometheusRule. They need the CRDs of the Prometheus Operator.
  podMonitor: false
  prometheusRule: false
  # Settings of the PodMonitor's endpoint. Empty durations use the defaults of Prometheus. The
  # relabelings follow the chart's own, which add the label node and drop the label pod.
  interval: ""
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []
  # Names of alerts to omit, such as LVSNoStandby on a single node.
  disabledAlerts: []
  # Create a ConfigMap with the label grafana_dashboard, which Grafana's sidecar loads.
  grafanaDashboard: false
  # Additional labels for these three objects, such as {release: kube-prometheus-stack}.
  labels: {}

# Add the chart's view and edit ClusterRoles to the built-in roles view, edit and admin. Everyone
# who may edit a namespace can then create VirtualServers in it.
aggregateRoles: false

# Address of the API server. By default, components use the kubernetes Service, which requires
# kube-proxy or a replacement. Set host to a name or an IP address, without brackets, to connect
# directly.
apiServer:
  host: ""
  port: 6443

# Without crds.enabled, the chart fails if the cluster's CustomResourceDefinitions are outdated. Skip
# this check if you are not allowed to read them and an administrator has applied them.
skipCRDCheck: false

# The chart refuses values that would fail halfway or take VIPs down: see
# docs/reference/changing-values.md. To override that, set the revision that the refusal names.
# The override ends with that revision, so --reuse-values cannot carry it on.
forceRevision: 0

# Before Helm deletes the release, directors and agents restore their nodes. This takes the drain
# time plus a minute.
uninstall:
  # Set this to false with Argo CD, which runs the hook even if you delete only the Application.
  # Nothing then restores the nodes automatically. See docs/guides/gitops.md.
  hook: true
  # Time limit for the cleanup. Helm waits 5 minutes by default; for a longer limit, also pass
  # --timeout to helm uninstall.
  timeout: 4m30s

# The DirectorPool that the chart creates if range, controlPlane.address or pool.allow is set.
# Each field of its spec is a value; see docs/reference/api.md.
pool:
  name: default
  # spec.nodeSelector of the DirectorPool: its members among the nodes that run a director. Defaults to
  # the labels of director.nodeSelector. Example: {matchLabels: {example.com/zone: dmz}}.
  nodeSelector: {}
  # Interface on which VIPs are announced, as eth1 or {name: eth1}. If empty, each VIP uses the
  # interface of its network.
  interface: ""
  # spec.gateways of the DirectorPool, for the forwarding method NAT. Example: [{address: 10.0.0.1}].
  gateways: []
  # spec.egress of the DirectorPool, for entries of allow with egress: Allowed. Example: {podNetworks: [10.244.0.0/16]}.
  egress: {}
  # spec.bgp of the DirectorPool. Example:
  #
  #   bgp:
  #     localASN: 64513
  #     peers: [{name: router, address: 192.168.11.1, asn: 64512}]
  bgp: {}
  # spec.election of the DirectorPool. Example:
  #
  #   election:
  #     groups: 1 # immutable
  #     leaseDuration: 3s
  #     priorities:
  #     - nodeSelector: {matchLabels: {kubernetes.io/hostname: lb-1}}
  #       priority: 100
  #     preemption: {policy: HigherPriority, delay: 30s}
  election: {}
  # spec.connectionSync of the DirectorPool. Example: {mode: Disabled}.
  connectionSync: {}
  # spec.notify of the DirectorPool. Example: {url: "http://10.0.0.9:8080/lvs"}.
  notify: {}
  # spec.gossip of the DirectorPool. Example: {port: 7956, probeInterval: 100ms}. The port must be
  # open between directors for TCP and UDP. {heartbeatInterval: 10ms} gives the fastest takeover.
  gossip: {}
  # spec.announcement of the DirectorPool. Example: {refreshInterval: 10s}.
  announcement: {}
  # spec.ipvs of the DirectorPool. Example: {tcpTimeout: 3h, tcpFinTimeout: 1m, udpTimeout: 30s}.
  # {persistenceAtZeroWeight: Keep} keeps persistent clients with a drained server, but also with a quiesced one that has failed.
  ipvs: {}
  # spec.guard and spec.passiveDetection of the DirectorPool: Enabled or Disabled. Empty means Enabled.
  guard: ""
  passiveDetection: ""
  # spec.allow of the DirectorPool: the addresses and real servers that namespaces may use. Example:
  #
  #   allow:
  #   - addresses: ["192.168.11.200-192.168.11.220"]
  #     realServers: ["192.168.11.0/24"]
  #     namespaceSelector: {}
  allow: null
