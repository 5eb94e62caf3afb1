# All clients in a /24 use the same real server until ten minutes after their last connection.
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
