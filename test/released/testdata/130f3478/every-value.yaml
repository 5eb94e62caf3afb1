# Every value that the chart of 130f3478 added, and the forms that it began to accept.
range: 192.168.11.240-192.168.11.250
controlPlane: {address: null}
uninstall: {hook: false}
director:
  resources:
    requests: {cpu: 0.75}
pool:
  egress: {podNetworks: [10.244.0.0/16]}
  gossip: {heartbeatInterval: 30ms}
  notify: {url: "http://10.0.0.9:8080/lvs", activeServers: Enabled, stateInterval: 35s}
  allow:
  - {name: mail, addresses: 192.168.11.225, services: OnRequest, egress: Allowed}
