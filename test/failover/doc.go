// Package failover is the benchmark of make bench-failover. It measures on the rig, in virtual time, for how long
// new connections fail when one of three nodes dies that are both load balancers and servers.
// Start reading at failover_test.go.
package failover
