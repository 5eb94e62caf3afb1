# Objects that together have every field, as an API server with the release's CRDs returned them, without generated metadata.
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: every-field
spec:
  allow:
  - addresses:
    - 192.168.11.200-192.168.11.220
    - 203.0.113.0/24
    egress: Allowed
    name: web
    namespaceSelector:
      matchLabels:
        team: web
    nodes:
      apiServerCheck: Allowed
      ports:
      - endPort: 6444
        port: 6443
        protocol: TCP
      selector:
        matchLabels:
          role: ingress
    realServers:
    - 192.168.11.0/24
    serviceSelector:
      matchLabels:
        tier: web
    services: OnRequest
  announcement:
    refreshInterval: 35s
  bgp:
    communities:
    - "64999:1"
    localASN: 64999
    localPreference: 110
    peers:
    - address: 192.168.11.1
      asn: 64512
      bfd:
        interval: 200ms
        multiplier: 4
      families:
      - IPv4
      holdTime: 12s
      localASN: 64998
      name: router
      nodeSelector:
        matchLabels:
          rack: a
      passwordKey: router
      port: 1179
      sourceNetwork: 192.168.11.0/24
      ttlSecurity: Enabled
    - address: 192.168.20.1
      asn: 64513
      gracefulRestart:
        restartTime: 40s
      holdTime: 9s
      hops: 2
      name: spine
      port: 179
    rackLabel: topology.kubernetes.io/zone
    ranges:
    - addresses:
      - 203.0.113.0/24
      aggregate:
        communities:
        - "64999:3"
        ipv4PrefixLength: 24
        ipv6PrefixLength: 64
        localPreference: 130
        peers:
        - spine
      announce: BGP
      communities:
      - "64999:2"
      localPreference: 120
      peers:
      - router
      withdraw: WhenUnavailable
    withdraw: Never
  connectionSync:
    group: 224.0.0.82
    interface:
      name: eth2
    mode: Enabled
    port: 8849
    syncID: 7
  egress:
    podNetworks:
    - 10.244.0.0/16
  election:
    groups: 1
    leaseDuration: 5s
    preemption:
      delay: 10s
      policy: Never
    priorities:
    - nodeSelector:
        matchLabels:
          rack: a
      priority: 100
  gateways:
  - address: 10.0.0.1
  gossip:
    heartbeatInterval: 30ms
    port: 7000
    probeInterval: 200ms
  guard: Enabled
  interface:
    name: eth1
  ipvs:
    persistenceAtZeroWeight: Keep
    tcpFinTimeout: 100s
    tcpTimeout: 15m
    udpTimeout: 200s
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
  notify:
    activeServers: Enabled
    stateInterval: 35s
    url: http://10.0.0.9:8080/lvs
  passiveDetection: Disabled
status:
  ranges:
  - addresses: 277
    name: web
    used: 1
  used: 1/277
---
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: defaults
spec:
  allow:
  - addresses:
    - 192.168.11.230-192.168.11.240
    namespaceSelector: {}
  announcement:
    refreshInterval: 60s
  connectionSync:
    group: 224.0.0.81
    mode: Enabled
    port: 8848
  election:
    groups: 1
    leaseDuration: 3s
    preemption:
      policy: HigherPriority
  gossip:
    port: 7956
    probeInterval: 100ms
  guard: Enabled
  ipvs:
    tcpFinTimeout: 2m
    tcpTimeout: 15m
    udpTimeout: 5m
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: defaults
  namespace: default
spec:
  addresses:
  - 192.168.11.230
  directorPoolName: default
  onFailure: Remove
  ports:
  - port: 80
    protocol: TCP
  realServers:
  - address: 192.168.11.135
    port: 0
    state: Enabled
    weight: 1
  scheduler: wlc
status:
  observedGeneration: 0
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: hosts
  namespace: default
spec:
  addresses:
  - 192.168.11.209
  connectionLimit:
    perSecond: 500
  directorPoolName: every-field
  drain:
    timeout: 30s
    udpFlows: Keep
  flowCache: Disabled
  forwardingMethod: NAT
  healthChecks:
  - failureThreshold: 4
    initialState: Up
    interval: 3s
    name: tcp
    port: 81
    retryInterval: 1s
    successThreshold: 5
    target: RealServer
    timeout: 2s
    type: TCP
  - failureThreshold: 3
    initialState: Down
    interval: 2s
    name: icmp
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: ICMP
  - failureThreshold: 3
    grpc:
      service: shop
    initialState: Down
    interval: 2s
    name: grpc
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: GRPC
  - failureThreshold: 3
    initialState: Down
    interval: 2s
    name: smtp
    retryInterval: 1s
    smtp:
      helloName: lb
    successThreshold: 2
    timeout: 1s
    type: SMTP
  - dns:
      name: example.org
      type: A
    failureThreshold: 3
    initialState: Down
    interval: 2s
    name: dns
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: DNS
  - failureThreshold: 3
    initialState: Down
    interval: 2s
    name: udp
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: UDP
    udp:
      payload: 00 01
      reply: Required
      replyBegins: "00"
  - failureThreshold: 3
    http:
      body:
        contains: ok
        matches: ^ok
        matchesNot: error
        md5: 444bcb3a3fcf8389296c49467f27e1d6
      headers:
      - name: Accept
        value: text/plain
      host: example.org
      method: GET
      path: /healthz
      statuses:
      - 200
      - 300-399
      weight:
        maximum: 100
        minimum: 1
    initialState: Down
    interval: 2s
    name: http
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    tls:
      caBundle: '-----BEGIN CERTIFICATE-----'
      serverName: example.org
    type: HTTP
  nat:
    clientAddress: Masqueraded
  onFailure: Quiesce
  passiveDetection: Disabled
  persistence:
    ipv4PrefixLength: 24
    ipv6PrefixLength: 64
    scope: Port
    timeout: 10m
  ports:
  - name: http
    port: 80
    protocol: TCP
  quorum:
    hysteresis: 1
    minimumWeight: 50%
  realServers:
  - address: 192.168.11.135
    port: 8080
    state: Drained
    weight: 2
  - address: 192.168.11.136
    port: 8080
    state: Enabled
    weight: 1
  scheduler: sh
  schedulerFlags:
  - Port
  - Fallback
  slowStart:
    duration: 20s
  sorryServer:
    address: 192.168.11.150
    port: 8081
  sourceRanges:
  - 10.0.0.0/8
  whenAllFail: Stop
status:
  addresses:
  - address: 192.168.11.209
    director: node-a
    group: 0
  conditions:
  - lastTransitionTime: "2026-01-02T03:04:05Z"
    message: ""
    observedGeneration: 1
    reason: Ready
    status: "True"
    type: Ready
  display:
    addresses: 192.168.11.209
    directors: node-a
    methods: NAT
    ports: 80/TCP
    realServers: 1/2
  observedGeneration: 1
  realServerCounts:
    draining: 1
    ready: 1
    readyWeight: 1
    total: 2
  realServers:
  - address: 192.168.11.135
    port: 8080
    reason: drained
    since: "2026-01-02T03:04:05Z"
    state: Draining
    weight: 2
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: pods
  namespace: default
spec:
  addresses:
  - 192.168.11.210
  directorPoolName: default
  egress:
    destinations:
    - 198.51.100.0/24
    except:
    - 198.51.100.0/28
    podSelector:
      matchLabels:
        app: web
    portsPerNode: 1024
  forwardingMethod: Node
  internalClients: ClusterProxy
  onFailure: Remove
  onNodeFailure: Quiesce
  podSelector:
    matchLabels:
      app: web
  ports:
  - name: http
    port: 80
    protocol: TCP
    targetPort: 8080
  - name: https
    port: 443
    protocol: TCP
    targetPort: tls
  scheduler: wlc
  serviceName: web
status:
  egress:
    ranges:
    - node: node-a
      ports:
        first: 4096
        last: 5119
    solePod: web-1
  realServers:
  - address: 10.244.0.5
    pod: web-1
    port: 8080
    state: Up
    weight: 1
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: port-range
  namespace: default
spec:
  addresses:
  - 192.168.11.211
  directorPoolName: default
  healthChecks:
  - failureThreshold: 3
    initialState: Down
    interval: 2s
    name: udp
    port: 10000
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: UDP
    udp:
      onUnreachable: Fail
      payload: "00"
      reply: Optional
  - failureThreshold: 3
    http:
      endpoint:
        address: 192.168.11.9
      method: GET
      path: /
    initialState: Down
    interval: 2s
    name: host
    port: 8080
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: HTTP
  - failureThreshold: 3
    http:
      endpoint:
        serviceName: checker
      method: GET
      path: /
    initialState: Down
    interval: 2s
    name: service
    port: 8080
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: HTTP
  onFailure: Remove
  ports:
  - endPort: 10100
    port: 10000
    protocol: UDP
  realServers:
  - address: 192.168.11.135
    port: 0
    state: Enabled
    weight: 1
  scheduler: wlc
status:
  observedGeneration: 0
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: floating
  namespace: default
spec:
  addresses:
  - 192.168.11.212
  directorPoolName: default
  floating:
    failback: Disabled
  healthChecks:
  - failureThreshold: 3
    initialState: Down
    interval: 2s
    name: tcp
    retryInterval: 1s
    successThreshold: 2
    timeout: 1s
    type: TCP
  onFailure: Remove
  ports:
  - port: 5432
    protocol: TCP
  realServers:
  - address: 192.168.11.135
    port: 0
    state: Enabled
    weight: 1
  - address: 192.168.11.136
    port: 0
    state: Enabled
    weight: 1
  scheduler: wlc
status:
  addresses:
  - activeServer: 192.168.11.135
    address: 192.168.11.212
    director: node-a
    group: 0
---
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: nodes
  namespace: default
spec:
  addresses:
  - 192.168.11.213
  directorPoolName: default
  nodeSelector:
    matchLabels:
      role: ingress
  onFailure: Remove
  ports:
  - port: 6443
    protocol: TCP
  scheduler: wlc
status:
  observedGeneration: 0
---
apiVersion: lvs-operator.io/v1alpha1
kind: Director
metadata:
  name: node-a
spec:
  directorPoolName: every-field
  nodeName: node-a
status:
  address: 192.168.11.31
  addresses:
  - 192.168.11.31/24
  bgpPeers:
  - address: 192.168.11.1
    bfd: Up
    families:
    - IPv4
    lastError: hold timer expired
    name: router
    routes: 1
    since: "2026-01-02T03:04:05Z"
    state: Established
  bootID: 0f8fad5b-d9cb-469f-a165-70867728950e
  capabilities:
  - ServiceDNAT
  - PortRanges
  - FailStatic
  - RoutePolicy
  - Egress
  - ReservedPorts
  - ConnectionTransfer
  conditions:
  - lastTransitionTime: "2026-01-02T03:04:05Z"
    message: ""
    observedGeneration: 1
    reason: Alive
    status: "True"
    type: Alive
  conflictingAddresses:
  - 192.168.11.219
  connectionTableSize: 4096
  counts:
    destinations: 3
    services: 2
    virtualIPs: 1
  display:
    active: 1/1 groups
  groups:
  - epoch: 4
    group: 0
    since: "2026-01-02T03:04:05Z"
  interface: eth1
  ipv6Address: fd00:11::31
  kernelVersion: 6.1.0-37-amd64
  kubeProxyMode: ipvs
  lastTransition:
    gap: 300ms
    reason: HolderDead
    time: "2026-01-02T03:04:05Z"
  mac: "02:00:00:00:00:31"
  missingModules:
  - feature: TUN
    name: ipip
  occupiedAddresses:
  - 192.168.11.220
  schedulers:
  - rr
  - wrr
  secondaryInterfaces:
  - addresses:
    - 192.168.12.31/24
    mac: "02:00:00:00:01:31"
    name: eth3
    unnumberedNetworks:
    - 192.168.13.0/24
  syncAddress: 10.1.0.31
  syncPorts: 2
  version: v0.9.0
---
apiVersion: lvs-operator.io/v1alpha1
kind: RealServerNode
metadata:
  name: node-a
spec:
  nodeName: node-a
status:
  addresses:
  - 192.168.11.31/24
  capabilities:
  - ServiceDNAT
  - PortRanges
  - DeliveryProbe
  conditions:
  - lastTransitionTime: "2026-01-02T03:04:05Z"
    message: ""
    observedGeneration: 1
    reason: Ready
    status: "True"
    type: Ready
  counts:
    networkNamespaces: 1
    pods: 2
    prepared: 1
  egress:
  - finishingPods:
    - u4
    message: ready
    observedGeneration: 1
    pods:
    - u1
    ports:
      first: 4096
      last: 5119
    reason: Ready
    reservedPorts:
      first: 5120
      last: 6143
    virtualServer: default/pods
  handOnProblem: no route
  handedOnPods:
  - u2
  pods:
  - addresses:
    - 192.168.11.210
    name: web-1
    namespace: default
    podAddresses:
    - 10.244.0.5
    problem: the pod has its own network stack
    reason: OwnNetworkStack
    sandbox: 8f0c
    uid: u1
  reversePathFilters:
  - addresses:
    - 192.168.11.210
    message: rp_filter is strict
    reason: ReversePathFiltered
  unnumberedNetworks:
  - 192.168.13.0/24
  virtualServers:
  - default/pods
---
apiVersion: lvs-operator.io/v1alpha1
kind: AddressClaim
metadata:
  name: 192.168.11.214
spec:
  address: 192.168.11.214
  directorPoolName: every-field
  heldFor:
  - namespace: default
    ports:
    - 443/TCP
    service: old
    until: "2026-01-02T03:04:05Z"
  holders:
  - namespace: default
    ports:
    - 80/TCP
    range: web
    service: web
    share: key
    uid: u3
