apiVersion: v2
name: lvs-operator
description: Linux Virtual Server directors for Kubernetes
type: application
# make release sets both versions in the packaged chart.
version: 0.0.0
appVersion: dev
kubeVersion: ">=1.33.0-0"
