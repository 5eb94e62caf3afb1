# Values of the chart. values.schema.json refuses what is not listed here.

image:
  # Name of the image, without its tag.
  repository: lvs-operator.local/lvs-operator
  # Tag of the image; "" is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

# Names of Secrets that the image is pulled with: [{name: ...}].
imagePullSecrets: []

# The addresses that Services of type LoadBalancer get, such as 192.168.11.200-192.168.11.220 or
# 192.168.11.192/27. For several make it a list: --set 'range={FIRST,SECOND}'. The pool below has them,
# and the manager runs, which gives them.
range: ""

services:
  # Runs the manager without range too, for DirectorPools of your own with addresses for Services.
  enabled: false
  # Whether Services get an address that name no loadBalancerClass. null: yes where range is set. Those
  # of the class lvs-operator.io/lvs get one in any case, those of other classes never do.
  withoutClass: null
  # How many nodes the manager gives the labels of director.nodeSelector, so that directors run there. It
  # does so only as long as you have labelled none. 0 leaves it to you.
  directors: 3
  # The load balancers whose annotations of Services count too, where there is none of lvs-operator.io.
  readAnnotations: [cilium, kube-vip, metallb, purelb]
  # How much the manager writes to its log: debug, info, warn or error.
  logLevel: info

director:
  # The nodes that a director runs on. Which DirectorPool it joins there is the
  # DirectorPool's nodeSelector.
  nodeSelector:
    lvs-operator.io/director: "true"
  # By default a director stays whatever is wrong with its node.
  tolerations:
  - operator: Exists
  # Port of the metrics, on the node's address.
  metricsPort: 7957
  # Port of the health checks, on 127.0.0.1.
  healthPort: 7958
  resources:
    # A director that gets no CPU for as long as a Lease lasts loses it. What it
    # requests is its share of a node whose CPUs are all busy, beside what other pods
    # request; it uses far less, and what it does not use is theirs. A CPU limit would
    # throttle it. The memory limit is needed: the Go runtime is told of it.
    requests:
      cpu: 200m
      memory: 64Mi
    limits:
      memory: 512Mi
  # How much a director writes to its log: debug, info, warn or error.
  logLevel: info
  # Deprecated: nobody needs it. Where kube-proxy runs in ipvs mode and its ipvs.excludeCIDRs
  # hold every VIP, it spares directors the firewall marks by which they know their services
  # there.
  kubeProxyExcludesVIPs: false
  # Annotations and labels of the pods, besides the chart's own.
  podAnnotations: {}
  podLabels: {}

# The agents that make pods real servers (docs/pods.md). Without them only hosts
# outside the cluster can be.
realServer:
  enabled: true
  # The nodes that an agent runs on: all that have pods which are to be real servers.
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
  - operator: Exists
  # Socket of the nodes' container runtime; "" is that of containerd or CRI-O, at
  # /run/containerd/containerd.sock or /run/crio/crio.sock. Its folder is mounted.
  criSocket: ""
  # Folder of the pods' network namespaces, if the container runtime keeps them
  # elsewhere than in /run/netns. With containerd's netns_mounts_under_state_dir it is
  # /run/containerd/io.containerd.grpc.v1.cri/netns, with CRI-O's namespaces_dir the
  # folder netns in that.
  netnsDir: ""
  # Port of the metrics, on the node's address.
  metricsPort: 7960
  # Port of the health checks, on 127.0.0.1.
  healthPort: 7961
  resources:
    # The memory limit is needed: the Go runtime is told of it.
    requests:
      cpu: 20m
      memory: 64Mi
    limits:
      memory: 256Mi
  # How much an agent writes to its log: debug, info, warn or error.
  logLevel: info
  # Annotations and labels of the pods, besides the chart's own.
  podAnnotations: {}
  podLabels: {}

# Where directors and agents find the API server. By default it is the cluster's own
# Service, which takes kube-proxy (or its like) on the node. With a host (a name
# or an address, without brackets) they need neither.
apiServer:
  host: ""
  port: 6443

# The chart refuses a cluster whose CustomResourceDefinitions are older than its own:
# directors cannot work with them. Skip that check if you may not read
# CustomResourceDefinitions, and somebody else has applied them.
skipCRDCheck: false

# Before an uninstallation directors and agents leave their nodes as they found
# them, which takes as long as connections drain, and a minute more.
uninstall:
  # How long they may take together. Helm itself waits for 5 minutes; for more
  # give helm uninstall a longer --timeout too.
  timeout: 4m30s

# A first DirectorPool. It is made only if allow has an entry: nothing may be
# served before it is said who may have which addresses.
# There are no values for spec.guard, spec.ipvs and spec.announcement: for these make
# the DirectorPool yourself and leave allow empty, or use kubectl edit directorpool.
pool:
  name: default
  # The interface that VIPs are announced on; "" is the one whose network holds
  # the VIP.
  interface: ""
  # Which director serves, as in spec.election of a DirectorPool:
  #
  #   election:
  #     groups: 1 # it cannot be changed later
  #     leaseDuration: 3s
  #     priorities:
  #     - nodeSelector: {matchLabels: {kubernetes.io/hostname: lb-1}}
  #       priority: 100
  #     preemption: {policy: HigherPriority, delay: 30s}
  election: {}
  # Whether directors share their connections, as in spec.connectionSync of a
  # DirectorPool:
  #
  #   connectionSync: {mode: Disabled}
  connectionSync: {}
  # Who is told of what happens, as in spec.notify of a DirectorPool:
  # {url: "http://10.0.0.9:8080/lvs"}.
  notify: {}
  # How directors hear of each other without the API server, as in spec.gossip of a
  # DirectorPool: {port: 7956, probeInterval: 100ms}. The port has to be open
  # between them, TCP and UDP.
  gossip: {}
  # Who may serve what, as in spec.allow of a DirectorPool:
  #
  #   allow:
  #   - addresses: ["192.168.11.200-192.168.11.220"]
  #     realServers: ["192.168.11.0/24"]
  #     namespaceSelector: {}
  allow: []
