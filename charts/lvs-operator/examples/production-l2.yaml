# Production values for addresses on the nodes' L2 network. Copy this file instead of values.yaml.
# docs/guides/production.md explains each setting.

# Set the repository and the tag under which you pushed the image. If you imported the image on the nodes instead,
# keep this repository, and set only the tag.
image:
  repository: lvs-operator.local/lvs-operator
  tag: ""

# Replace these addresses with unused ones of the nodes' network.
range: 192.168.11.240-192.168.11.250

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

# If the nodes are virtual machines that sometimes pause, enable this line to avoid needless failovers.
# pool: {gossip: {probeInterval: 400ms}}
