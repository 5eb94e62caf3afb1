# The values that an installation needs. Copy this file, edit the copy, and pass it to every helm install and helm upgrade
# with --values. To change another value later, add it to the same file. `helm show values` describes all of them.

# Set the repository and the tag under which you pushed the image. If you imported the image on the nodes instead,
# keep this repository, and set only the tag.
image:
  repository: lvs-operator.local/lvs-operator
  tag: ""

# Remove the # before range, and set the addresses that Services of type LoadBalancer may get. They must be unused, and
# outside any DHCP range. For several ranges, or for IPv4 and IPv6, write a list.
#range: 192.168.11.240-192.168.11.250

# Once the installation works, remove the # before crds, so that upgrades include the CustomResourceDefinitions.
#crds: {enabled: true}
