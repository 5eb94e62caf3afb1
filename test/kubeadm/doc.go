// Package kubeadm follows docs/guides/control-plane.md with real kubeadm and real kubelets: make e2e-all PART=kubeadm.
package kubeadm
