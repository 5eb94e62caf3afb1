# With DR a VIP and its real servers are of one address family: a service with
# both families is two VirtualServers.
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: web-ipv6
spec:
  addresses: ["fd00:11::200"]
  ports:
  - {name: http, port: 80}
  realServers:
  - address: "fd00:11::135"
  - address: "fd00:11::138"
  healthChecks:
  - type: TCP
