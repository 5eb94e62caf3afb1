# DNS over UDP and TCP, with a TCP health check. Hashing the client's address and port (sh with
# Port) spreads the queries of a single busy resolver.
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
