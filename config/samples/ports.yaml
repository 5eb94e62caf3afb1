# Several ports on one VIP. Each port is balanced separately. A check with an explicit port
# applies to all of them.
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
