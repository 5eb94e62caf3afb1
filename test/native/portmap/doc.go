// Package portmap compares the host port conflicts that kubectl lvs reports with real traffic through the CNI plugin portmap,
// kube-proxy and a director's rules, on the native rig. Its tests need the build tag rig; make test-host-ports runs them.
package portmap
