# Every value that the chart of 14dc05b5 added, set to something other than its default.
range: 192.168.11.230-240
controlPlane: {address: 192.168.11.100, port: 7443, extraPorts: [9345]}
services: {internalClients: ClusterProxy}
flowCache: {enabled: true}
