# Production values for addresses that are advertised by BGP. Copy this file instead of values.yaml, whose values it contains.
# docs/guides/production.md explains each setting, and docs/guides/bgp.md shows how to configure the routers.

# Set the repository and the tag under which you pushed the image. If you imported the image on the nodes instead,
# keep this repository, and set only the tag.
image:
  repository: lvs-operator.local/lvs-operator
  tag: ""

# Replace these addresses with your own.
range: 203.0.113.0/27

# The chart upgrades the CustomResourceDefinitions, which Helm alone does not.
crds: {enabled: true}

# The IPVS connection table gets 2^20 buckets. For that, an init container writes to the host's /run/modprobe.d, which is
# equivalent to root on the node. This is untested with SELinux and on Talos. A node that has already loaded ip_vs needs a reboot.
director: {connectionTableBits: 20}

# These objects need the Prometheus Operator. The labels must match the selectors of your Prometheus.
monitoring:
  podMonitor: true
  prometheusRule: true
  labels: {release: kube-prometheus-stack}

services:
  # Pods and nodes that connect to a Service's address go through kube-proxy, as they do behind other load balancers,
  # unless that Service needs a feature that kube-proxy lacks.
  # If NetworkPolicies select client pods by label, and Cilium does not replace kube-proxy, use ClusterProxy instead.
  internalClients: Auto
  # Failover needs two nodes. If the cluster has only one worker, a control plane node can be the second, although it is
  # labeled as excluded from load balancers. Open the same firewall ports on that node as on the worker.
  excludedStandby: true

pool:
  ipvs:
    # Idle TCP connections stay open for 3 hours. The default of 15 minutes would end them before their first
    # keepalive, which Linux sends after 2 hours.
    tcpTimeout: 3h
  # Replace the AS numbers and the peers with your own.
  bgp:
    localASN: 64513
    withdraw: WhenUnavailable
    peers:
    # First run: kubectl -n lvs-operator-system create secret generic lvs-bgp --from-literal=router=PASSWORD
    - {name: router, address: 192.168.11.1, asn: 64512, passwordKey: router, bfd: {}}
  # If the nodes are virtual machines that sometimes pause, enable this line to avoid needless failovers.
  # gossip: {probeInterval: 400ms}
