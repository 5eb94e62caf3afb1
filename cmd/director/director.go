// Command director runs a Linux Virtual Server director on a node. It programs IPVS, checks the
// health of real servers, takes part in its pool's election, and announces VIPs while it is active.
package main

import "github.com/lvs-operator/lvs-operator/cmd/director/app"

func main() { app.Main() }
