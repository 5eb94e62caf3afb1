# The default pool for VirtualServers and Services. Adapt "allow" to your network: addresses that it
# does not list are rejected.
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
  # These are the defaults, plus a preferred node like VRRP's MASTER.
  election:
    # More groups spread the VIPs over several directors. This field is immutable.
    groups: 1
    leaseDuration: 3s
    priorities:
    - nodeSelector:
        matchLabels:
          lvs-operator.io/preferred: "true"
      priority: 100
    preemption:
      policy: HigherPriority
      delay: 30s
  # Lets open connections survive a takeover.
  connectionSync:
    mode: Enabled
  allow:
  - addresses: ["192.168.11.200-192.168.11.220", "fd00:11::200-fd00:11::220"]
    realServers: ["192.168.11.0/24", "fd00:11::/64"]
    # All namespaces may use this entry. To restrict it: {matchLabels: {lvs-operator.io/allowed: "true"}}
    namespaceSelector: {}
  # The manager assigns these addresses to Services of type LoadBalancer.
  - name: services
    services: Automatic
    addresses: ["192.168.11.240-192.168.11.250"]
