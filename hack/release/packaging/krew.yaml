apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: lvs
spec:
  homepage: https://github.com/lvs-operator/lvs-operator
  shortDescription: Inspect and operate lvs-operator
  description: |
    Finds out why a load balancer address does not answer, shows IPVS tables and
    traffic, drains real servers, and serves a local dashboard.
