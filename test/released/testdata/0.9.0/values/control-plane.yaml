# The control plane's address, and two defaults of the release as explicit choices.
range: 192.168.11.230-240
controlPlane: {address: 192.168.11.100, port: 7443, extraPorts: [9345]}
services: {internalClients: Directors, excludedStandby: false}
