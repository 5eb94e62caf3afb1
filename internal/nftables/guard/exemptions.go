package guard

import "github.com/lvs-operator/lvs-operator/internal/nftables/nft"

// untrackOwnTraffic returns the output rules that keep the health ports and connection sync working while the conntrack
// table is full. The director's probes and health checks stay tracked, because firewalls admit their replies only as part
// of a connection. For tunnels and BFD, see fulltable.go.
func untrackOwnTraffic(s Settings) (rules []nft.Rule) {
	if len(s.Health) > 0 {
		rules = append(rules, nft.NewRule("health ports", leavesByLoopback(), healthChain.Jump()))
	}
	return append(rules, nft.NewRule("connection sync", nft.IsUDP(), syncChain.Jump()))
}
