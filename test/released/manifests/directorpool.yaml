# The pool that a VirtualServer belongs to unless it names another. Without
# "allow" nothing would be served: adapt it to your network first.
apiVersion: lvs-operator.io/v1alpha1
kind: DirectorPool
metadata:
  name: default
spec:
  nodeSelector:
    matchLabels:
      lvs-operator.io/director: "true"
  # Which of the pool's directors serves. These are the defaults, but for a node
  # that is preferred when it can serve, as VRRP's MASTER is.
  election:
    # With more groups several directors serve, each as many groups as any other of
    # its priority. The number cannot be changed later.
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
  # Directors share their connections, so that those that are open live on when
  # another one takes over.
  connectionSync:
    mode: Enabled
  allow:
  - addresses: ["192.168.11.200-192.168.11.220", "fd00:11::200-fd00:11::220"]
    realServers: ["192.168.11.0/24", "fd00:11::/64"]
    # Every namespace may. To narrow it down:
    # namespaceSelector:
    #   matchLabels:
    #     lvs-operator.io/allowed: "true"
