# A floating address for two HAProxy hosts. All ports go to the healthy host with the highest weight.
# See docs/guides/floating.md.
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
