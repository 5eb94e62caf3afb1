# A VIP and its realServers must have the same address family, so dual-stack needs two
# VirtualServers.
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
