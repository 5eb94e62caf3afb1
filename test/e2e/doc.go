// Package e2e tests the operator as its users run it: on a real cluster (see hack/lab), installed
// by Helm, with traffic from external hosts. It holds the scenarios that need a kubelet, a
// DaemonSet, kube-proxy, the chart, a separate kernel per node, or hosts that run at native speed.
// All other scenarios belong in test/rig, which starts much faster.
//
// The cluster has two director nodes and a worker. Only the first director node is in the pool
// initially. Start with TestE2E in suite_test.go, and TestKubeProxy in kubeproxy_test.go.
package e2e
