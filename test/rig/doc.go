// Package rig holds the scenarios that run real directors, agents and traffic against a real API
// server, but need no kubelet. They run in one guest: see hack/rig/rigtest. Scenarios that need a
// kubelet, kube-proxy or the chart are in test/e2e.
//
// Start with serving_test.go for one director, and failover_test.go for two.
package rig
