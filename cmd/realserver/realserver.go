// Command realserver configures real servers for direct routing: it adds VIPs to lo and suppresses
// ARP for them. The build tag noagent omits the agent, which hosts outside the cluster do not need.
package main

import "github.com/lvs-operator/lvs-operator/cmd/realserver/app"

func main() { app.Main() }
