package guard

import (
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Other programs delete IPVS services; kube-proxy in nftables mode does at every start. Until the
// director restores them, IPVS passes their packets to the local stack, which would refuse new
// connections and reset open ones. The guard drops these packets instead, and clients retransmit.
//
// IPVS also passes on packets for which it chose this node, and packets of unknown TCP connections.
// The latter must eventually be reset, or their clients would hang for many minutes. Only time
// distinguishes them from packets of a missing service, which is restored within resetAfter.
const (
	// resetAfter is how long packets of an unknown connection are dropped before it may be reset.
	resetAfter = time.Second
	// unknownTimeout is how long an unknown connection is remembered.
	unknownTimeout = 10 * time.Second
	// maxUnknown limits the remembered connections. Further ones are reset immediately.
	maxUnknown = 1 << 16
)

// addMissingServiceDrop adds the chains that drop packets for missing services. Without socket
// lookups, these cannot be distinguished from packets for this node, so nothing is dropped.
func addMissingServiceDrop(t *nft.Table, s Settings) {
	waits := waitingChain.In(inetTable())
	drops := missingChain.In(inetTable(), nft.IPv4.Rule("other traffic", nft.Not(nft.IPv4.ToVIP()), nft.Accept()))
	drops.Add(acceptOwnReplies(s)...)
	for _, f := range nft.Families {
		drops.Add(f.Rule("not for a service", nft.Not(isService(f)), nft.Accept()))
	}
	drops.Add(nft.NewRule("this node is the real server", markIsOurs(), nft.Not(nft.IsTagged()), handshakes.Chain.Jump()))
	for _, f := range nft.Families {
		seen, young := connectionSet(f, "unknown"), connectionSet(f, "young")
		t.Sets = append(t.Sets, nft.Set{Set: seen}, nft.Set{Set: young})
		if s.Missing.HasAny(nft.ModuleSocket) {
			continue
		}
		connection := connectionKey(f)
		waits.Add(
			f.Rule("unknown for long enough", connection.In(seen.Name), nft.SameKey().NotIn(young.Name), nft.Accept()),
			f.Rule("newly unknown", connection.AddTo(seen.Name, unknownTimeout), nft.SameKey().AddTo(young.Name, resetAfter), nft.Drop()),
		)
		wait := waitingChain.Goto()
		drops.Add(
			// A listening socket would reset this packet. The rule also delays SYN cookie
			// handshakes by resetAfter.
			f.Rule("TCP without SYN, for a listening socket", isService(f), nft.IsTCPWithoutSYN(), nft.SocketIsWildcard(), wait),
			f.Rule("open here", isService(f), nft.IsTCPWithoutSYN(), nft.HasSocket(), nft.Accept()),
			f.Rule("TCP without SYN", isService(f), nft.IsTCPWithoutSYN(), wait),
			// A packet for which IPVS chose this node looks like any other for a local listener.
			f.Rule("chosen by a director", isService(f), senderIsDirector(), nft.Accept()),
			// IPVS also passes on all packets from source port 20 (ip_vs_schedule in ip_vs_core.c), so a
			// listener is exposed only if this node is a real server.
			f.Rule("not a real server", f.Service().In("remote"+f.Version), nft.Drop()),
			f.Rule("marked and served here", markIsOurs(), nft.HasSocket(), nft.Accept()),
			f.Rule("service is missing", isService(f), nft.Drop()),
		)
	}
	t.Chains = append(t.Chains, waits, drops)
}

// postponeReset is for an invalid segment. Conntrack does not translate it, so it reaches IPVS although its connection
// works without IPVS.
func postponeReset(f nft.Family) nft.Rule {
	young := connectionSet(f, "young")
	return f.Rule("no reset for an invalid segment",
		f.ToVIP(), nft.IsFirstTransmission(), connectionKey(f).UpdateIn(young.Name, resetAfter))
}

func connectionKey(f nft.Family) nft.Value {
	return nft.Key(f.Saddr(), nft.SPort, f.Daddr(), nft.DPort)
}

// connectionSet returns a set of connections that rules fill.
func connectionSet(f nft.Family, name string) *nftables.Set {
	s := f.NewSet(inetTable(), name, nftables.MustConcatSetType(f.AddressType, nftables.TypeInetService, f.AddressType, nftables.TypeInetService))
	s.Dynamic = true
	s.HasTimeout = true
	s.Timeout = unknownTimeout
	s.Size = maxUnknown
	return s
}
