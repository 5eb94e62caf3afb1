// Package probe sends the TCP probes of package hosts, from this process's network namespace.
package probe

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// Delivery probes the rules of the node with a delivery address. own is true for this director's node.
func Delivery(to netip.AddrPort, own bool) hosts.Delivery {
	if own {
		// The NAT chain that answers probes does not see this node's own connections.
		if (&lasthop.LastHop{Timeout: netns.DefaultTimeout}).Exists() {
			return hosts.RulesPresent
		}
		return hosts.RulesMissing
	}
	switch connectToNextHop(to) {
	case unix.ECONNREFUSED:
		return hosts.RulesPresent
	case unix.EHOSTUNREACH, unix.ENETUNREACH:
		return hosts.RulesMissing
	default:
		return hosts.Unanswered
	}
}

// RemoteDelivery probes the rules of a node behind a router. See netstate.RemoteProbeMSS.
func RemoteDelivery(to netip.AddrPort) hosts.Delivery {
	switch connect(to, socketOption{unix.IPPROTO_TCP, unix.TCP_MAXSEG, netstate.RemoteProbeMSS}) {
	case unix.ENETUNREACH:
		return hosts.RulesPresent
	case unix.ECONNREFUSED:
		return hosts.RulesMissing
	default:
		return hosts.Unanswered
	}
}

// TCP reports whether a host accepts or refuses a SYN.
func TCP(to netip.AddrPort) bool {
	err := passive.ProbeWithin(to, deliveryTimeout)
	return err == nil || errors.Is(err, unix.ECONNREFUSED)
}
