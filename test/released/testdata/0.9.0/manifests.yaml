# The operator's objects in the release's samples and manual.
# config/samples/classic.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: web
spec:
  addresses: [192.168.11.200]       # virtual_ipaddress, and virtual_server 192.168.11.200 80
  ports:
  - name: http
    port: 80
    protocol: TCP                   # protocol TCP
  scheduler: wrr                    # lb_algo wrr
  forwardingMethod: DR              # lb_kind DR
  realServers:
  - address: 192.168.11.135         # real_server 192.168.11.135 80
    port: 0                         #   the VIP's port
    weight: 1                       #   weight 1
  - address: 192.168.11.138         # real_server 192.168.11.138 80
    port: 0
    weight: 2                       #   weight 2
  healthChecks:
  - name: default
    type: TCP                       # TCP_CHECK
    interval: 6s                    # delay_loop 6
    timeout: 10s                    #   connect_timeout 10
    failureThreshold: 2             #   retry 1, plus 1: TCP_CHECK ignores nb_get_retry, which is for HTTP_GET
    retryInterval: 3s               #   delay_before_retry 3
    successThreshold: 1             # always 1 in keepalived
---
# config/samples/directorpool.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
  election:
    groups: 1
    leaseDuration: 3s
    priorities:
    - nodeSelector:
        matchLabels:
          lvs-operator.io/preferred: "true"
      priority: 100
    preemption:
      policy: HigherPriority
      delay: 30s
  connectionSync:
    mode: Enabled
  allow:
  - addresses: ["192.168.11.200-192.168.11.220", "fd00:11::200-fd00:11::220"]
    realServers: ["192.168.11.0/24", "fd00:11::/64"]
    namespaceSelector: {}
  - name: services
    services: Automatic
    addresses: ["192.168.11.240-192.168.11.250"]
---
# config/samples/floating.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: floating
spec:
  addresses: [192.168.11.209]
  ports:
  - {port: 1, endPort: 65535, protocol: TCP}
  - {port: 1, endPort: 65535, protocol: UDP}
  floating:
    failback: Enabled
  realServers:
  - {address: 192.168.11.135, port: 0, weight: 150}
  - {address: 192.168.11.138, port: 0, weight: 100}
  healthChecks:
  - {name: default, type: TCP, port: 80, interval: 1s, retryInterval: 200ms}
---
# config/samples/ipv6.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: web-ipv6
spec:
  addresses: ["fd00:11::200"]
  ports:
  - {name: http, port: 80, protocol: TCP}
  realServers:
  - address: "fd00:11::135"
    port: 0
  - address: "fd00:11::138"
    port: 0
  healthChecks:
  - name: default
    type: TCP
---
# config/samples/persistence.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: sessions
spec:
  addresses: [192.168.11.203]
  ports:
  - {port: 8080, protocol: TCP}
  scheduler: wlc
  persistence:
    timeout: 600s
    ipv4PrefixLength: 24
  realServers:
  - {address: 192.168.11.161, port: 0, weight: 100}
  - {address: 192.168.11.162, port: 0, weight: 50}
  healthChecks:
  - name: default
    type: TCP
---
# config/samples/pods.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: pods
spec:
  addresses: [192.168.11.204]
  ports:
  - {name: http, port: 80, protocol: TCP} # without targetPort, the pods must listen on this port
  podSelector:
    matchLabels: {app: web}
  healthChecks:
  - name: default
    type: TCP
    interval: 1s
  onFailure: Quiesce                # a failed pod keeps its open connections
  drain: {timeout: 30s}             # a terminating pod keeps them for this long
  slowStart: {duration: 20s}        # a new pod starts with a reduced weight
---
# config/samples/ports.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: shop
spec:
  addresses: [192.168.11.201]
  ports:
  - {name: http, port: 80, protocol: TCP}
  - {name: https, port: 443, protocol: TCP}
  realServers:
  - address: 192.168.11.141
    port: 0
  - address: 192.168.11.142
    port: 0
  - address: 192.168.11.143
    port: 0
    state: Drained                  # no new connections; open ones continue
  healthChecks:
  - name: https
    port: 443
---
# config/samples/script-check.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: scripted
spec:
  addresses: [192.168.11.206]
  ports: [{port: 80, protocol: TCP}]
  realServers: [{address: 192.168.11.135, port: 0}, {address: 192.168.11.138, port: 0}]
  healthChecks:
  - name: script
    type: HTTP
    port: 8080
    interval: 10s
    timeout: 5s
    http:
      path: /cgi-bin/check
      endpoint: {serviceName: scripts}
      weight: {maximum: 253}        # only with misc_dynamic
---
# config/samples/service.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: service
spec:
  addresses: [192.168.11.205]
  ports:
  - {name: http, port: 80, protocol: TCP} # matches the Service port of the same name
  serviceName: web
  realServers:
  - {address: 192.168.11.165, port: 0, weight: 2}
  healthChecks:
  - name: default
    type: TCP
  quorum:
    minimumWeight: "50%"            # quorum; an absolute weight also works
    hysteresis: 1                   # hysteresis
  sorryServer:
    address: 192.168.11.150         # sorry_server 192.168.11.150 80
---
# config/samples/udp.yaml
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: dns
spec:
  addresses: [192.168.11.202]
  ports:
  - {name: dns, port: 53, protocol: UDP}
  - {name: dns-tcp, port: 53, protocol: TCP}
  scheduler: sh
  schedulerFlags: [Port, Fallback]
  realServers:
  - address: 192.168.11.151
    port: 0
  - address: 192.168.11.152
    port: 0
  healthChecks:
  - name: tcp
    port: 53
    interval: 1s
    timeout: 500ms
    retryInterval: 200ms
---
# docs/guides/balancing.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: ftp}
spec:
  addresses: [192.168.11.200]
  ports:
  - {name: control, port: 21}
  - {name: passive, port: 50000, endPort: 50100}
  persistence: {timeout: 300s, scope: VirtualServer}
  realServers: [{address: 192.168.11.135}, {address: 192.168.11.138}]
  healthChecks: [{type: TCP, port: 21}]
---
# docs/guides/floating.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: floating
spec:
  addresses: [192.168.11.209]
  ports:
  - {port: 1, endPort: 65535, protocol: TCP}
  - {port: 1, endPort: 65535, protocol: UDP}
  floating:
    failback: Enabled
  realServers:
  - {address: 192.168.11.135, weight: 150}
  - {address: 192.168.11.138, weight: 100}
  healthChecks:
  - {type: TCP, port: 80, interval: 1s, retryInterval: 200ms}
---
# docs/guides/floating.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: ingress, namespace: default}
spec:
  addresses: [192.168.11.208]
  ports: [{port: 80, targetPort: 8080}]
  nodeSelector: {matchLabels: {example.com/ingress: "true"}}
  healthChecks: [{type: TCP}]
---
# docs/guides/health-checks.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: shop
spec:
  addresses: [192.168.11.200]
  ports: [{port: 80}]
  realServers: [{address: 192.168.11.135}, {address: 192.168.11.138}]
  healthChecks:
  - type: HTTP
    http: {path: /healthz, host: www.example.com}
---
# docs/guides/health-checks.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: database
spec:
  addresses: [192.168.11.201]
  ports: [{port: 5432}]
  realServers: [{address: 192.168.11.141}, {address: 192.168.11.142}, {address: 192.168.11.143}]
  scheduler: wlc
  whenAllFail: Stop
  healthChecks:
  - type: HTTP
    port: 8008
    http: {path: /primary}
    interval: 1s
    failureThreshold: 1
    successThreshold: 1
---
# docs/guides/nat.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: web}
spec:
  addresses: [192.168.11.200]
  ports: [{port: 80}]
  forwardingMethod: NAT
  realServers:
  - {address: 10.0.0.11, port: 8080}
  - {address: 10.0.0.12, port: 8604}
  healthChecks: [{type: TCP}]
---
# docs/guides/pods.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata: {name: web, namespace: shop}
spec:
  addresses: ["192.168.11.201"]
  ports: [{port: 80}]
  podSelector: {matchLabels: {app: web}}
  healthChecks: [{type: TCP}]
  drain: {timeout: 30s}
---
# docs/guides/second-pool.md
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: edge
spec:
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
      example.com/pool: edge
  ipvs: {tcpTimeout: 3h}
  allow:
  - name: edge
    services: OnRequest
    addresses: [192.168.11.220-192.168.11.229]
---
# docs/guides/virtual-servers.md
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: web
  namespace: default
spec:
  addresses: [192.168.11.200]
  ports:
  - {name: http, port: 80, protocol: TCP}
  scheduler: wrr
  realServers:
  - {address: 192.168.11.135, port: 0, weight: 1}
  - {address: 192.168.11.138, port: 0, weight: 2}
  healthChecks:
  - {name: default, type: TCP, interval: 2s}
