# The starting values for lvs-operator. Copy this file, edit the copy, and pass it to every helm install and helm upgrade
# with --values. To change another value later, add it to the same file. `helm show values` describes all of them.

# Set the repository and the tag under which you pushed the image. If you imported the image on the nodes instead,
# keep this repository, and set only the tag.
image:
  repository: lvs-operator.local/lvs-operator
  tag: ""

# Remove the # before range, and set the addresses that Services of type LoadBalancer may get. They must be unused, and
# outside any DHCP range. For several ranges, or for IPv4 and IPv6, write a list.
#range: 192.168.11.240-192.168.11.250

# The remaining values are recommended for a new installation, and you can leave them as they are.

services:
  # Pods and nodes that connect to a Service's address go through kube-proxy, as they do behind other load balancers,
  # unless that Service needs a feature that kube-proxy lacks.
  internalClients: Auto
  # Failover needs two nodes. If the cluster has only one worker, a control plane node can be the second, although it is
  # labeled as excluded from load balancers. Open the same firewall ports on that node as on the worker.
  excludedStandby: true

pool:
  ipvs:
    # Idle TCP connections stay open for 3 hours. The default of 15 minutes would end them before their first
    # keepalive, which Linux sends after 2 hours.
    tcpTimeout: 3h
