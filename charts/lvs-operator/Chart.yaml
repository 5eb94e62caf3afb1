apiVersion: v2
name: lvs-operator
description: Linux Virtual Server directors for Kubernetes
type: application
home: https://github.com/lvs-operator/lvs-operator
sources: [https://github.com/lvs-operator/lvs-operator]
keywords: [load-balancer, bare-metal, ipvs, lvs, bgp]
# make release sets both versions in the packaged chart.
version: 0.10.0
appVersion: v0.10.0
kubeVersion: ">=1.33.0-0"
