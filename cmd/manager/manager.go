// Command manager allocates addresses to Services of type LoadBalancer and creates their
// VirtualServers. It talks only to the API server, and forwarding continues while it is down.
package main

import "github.com/lvs-operator/lvs-operator/cmd/manager/app"

func main() { app.Main() }
