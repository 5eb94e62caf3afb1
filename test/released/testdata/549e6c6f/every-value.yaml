# Every value that the chart of 549e6c6f added.
range: 192.168.11.240-192.168.11.250
services: {excludedStandby: true}
pool:
  ipvs: {persistenceAtZeroWeight: Keep}
