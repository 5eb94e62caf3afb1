# Production values for addresses that are advertised by BGP. Copy this file instead of values.yaml.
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

# If kubectl lvs check warns that the IPVS hash table is too small, read docs/guides/sizing.md, and enable this line.
# director: {connectionTableBits: 20}

# These objects need the Prometheus Operator. The labels must match the selectors of your Prometheus.
monitoring:
  podMonitor: true
  prometheusRule: true
  labels: {release: kube-prometheus-stack}

# If NetworkPolicies select client pods by label, and Cilium does not replace kube-proxy, enable this line.
# services: {internalClients: ClusterProxy}

pool:
  # Replace the AS numbers and the peers with your own.
  bgp:
    localASN: 64513
    withdraw: WhenUnavailable
    peers:
    # First run: kubectl -n lvs-operator-system create secret generic lvs-bgp --from-literal=router=PASSWORD
    - {name: router, address: 192.168.11.1, asn: 64512, passwordKey: router, bfd: {}}
  # If the nodes are virtual machines that sometimes pause, enable this line to avoid needless failovers.
  # gossip: {probeInterval: 400ms}
