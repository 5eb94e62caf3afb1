apiVersion: v2
name: lvs-operator
description: Linux Virtual Server directors for Kubernetes
type: application
# Placeholders; there are no versioned releases yet.
version: 0.0.0
appVersion: dev
kubeVersion: ">=1.33.0-0"
