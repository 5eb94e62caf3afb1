package checks

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// ProbeDelivery is the DeliveryProbe of this process's network namespace.
func ProbeDelivery(to netip.AddrPort, own bool) Delivery {
	if own {
		// The NAT chain that answers probes does not see this node's own connections.
		if (&lasthop.LastHop{Timeout: netns.DefaultTimeout}).Exists() {
			return RulesPresent
		}
		return RulesMissing
	}
	switch connectToNextHop(to) {
	case unix.ECONNREFUSED:
		return RulesPresent
	case unix.EHOSTUNREACH, unix.ENETUNREACH:
		return RulesMissing
	default:
		return Unanswered
	}
}

// ProbeRemoteDelivery probes the rules of a node behind a router. See netstate.RemoteProbeMSS.
func ProbeRemoteDelivery(to netip.AddrPort) Delivery {
	switch connect(to, socketOption{unix.IPPROTO_TCP, unix.TCP_MAXSEG, netstate.RemoteProbeMSS}) {
	case unix.ENETUNREACH:
		return RulesPresent
	case unix.ECONNREFUSED:
		return RulesMissing
	default:
		return Unanswered
	}
}

// hostReplies reports whether a host accepts or refuses a SYN.
func hostReplies(to netip.AddrPort) bool {
	err := passive.ProbeWithin(to, deliveryTimeout)
	return err == nil || errors.Is(err, unix.ECONNREFUSED)
}
