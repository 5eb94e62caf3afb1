# Production values for addresses that are advertised by BGP. docs/guides/production.md explains each setting.
# Replace the image, the range, the AS numbers and the peers, and configure the routers as in docs/guides/bgp.md.
image: {repository: REGISTRY/lvs-operator, tag: TAG}
range: 203.0.113.0/27
crds: {enabled: true}

# An init container writes to the host's /run/modprobe.d, which is equivalent to root on the node. This is untested
# with SELinux and on Talos. A node that has already loaded ip_vs needs a reboot.
director: {connectionTableBits: 20}

# Needs the Prometheus Operator. The labels must match the selectors of your Prometheus.
monitoring:
  podMonitor: true
  prometheusRule: true
  labels: {release: kube-prometheus-stack}

flowCache: {enabled: true}          # Open flows cost less CPU.
services:
  internalClients: Auto             # Pods and nodes use kube-proxy where they can.
  excludedStandby: true             # A control plane node can be the standby. Prepare its firewall.
pool:
  ipvs: {tcpTimeout: 3h}            # Outlasts the 2 hours before a TCP keepalive.
  bgp:
    localASN: 64513
    withdraw: WhenUnavailable
    peers:
    # First run: kubectl -n lvs-operator-system create secret generic lvs-bgp --from-literal=router=PASSWORD
    - {name: router, address: 192.168.11.1, asn: 64512, passwordKey: router, bfd: {}}
  # On virtual machines that pause:
  # gossip: {probeInterval: 500ms}

# If NetworkPolicies select client pods by label, and Cilium does not replace kube-proxy,
# set services.internalClients to ClusterProxy instead.
