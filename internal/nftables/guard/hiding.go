package guard

import (
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// IPVS looks up a connection before it looks up a service, marked or not. If a stale connection
// here points to the director that sent a packet, the packet loops between the two. So a packet
// that another director sent for a marked service, and that a local socket accepts, is hidden from
// IPVS: its destination is changed just before IPVS and restored just after. Nothing else sees the
// change: routing is done, NAT ignores untracked packets, and checksums are verified later.
//
// The choice of header field matters. Since Linux 7.2, a rule that writes a field which
// nft_payload.c does not list is accepted but aborts at run time.

// HiddenMark is the firewall mark of hidden packets. No service uses it.
const HiddenMark = nft.MarkPrefix

// hideMask is XORed into the first byte of the destination.
const hideMask = 0xf0

// addRevealChain adds the chain that restores hidden packets. Until the directors are known, the
// rules of an earlier process do the hiding, possibly in a different way, so its reveal rules must
// stay too.
func addRevealChain(t *nft.Table, directorsKnown bool) {
	chain := revealChain.In(inetTable())
	chain.KeepRules = !directorsKnown
	if directorsKnown {
		for _, f := range nft.Families {
			chain.Add(f.Rule("destination revealed",
				nft.Mark.Is(HiddenMark), flipDestination(f, 0, hideMask),
			))
		}
	}
	t.Chains = append(t.Chains, chain)
}

// hidingRules are the rules for packets from directors. The first rule exempts
// relayed packets (see Relay), whose connections the local IPVS may know. Those packets have no SYN
// and find at most a listening socket, which is usually bound to the wildcard address. Established,
// opening and closed local connections have sockets that the rule does not match.
func hidingRules() []nft.Rule {
	// This rule cannot tell all cases apart. If a process listens only on the VIP, the packets relayed to it are
	// hidden, and their connections are reset. After a SYN cookie, the first packet finds only a listening socket,
	// and is not hidden. Neither are ICMP errors, which loop while the stale connection exists.
	rules := []nft.Rule{nft.NewRule("relayed by a director", nft.IsTCPWithoutSYN(), nft.SocketIsWildcard(), nft.Accept())}
	for _, f := range nft.Families {
		rules = append(rules, f.Rule("hidden from IPVS by its destination",
			serviceMark(f).Exists(), nft.HasSocket(),
			nft.Counter(), nft.Mark.Set(HiddenMark), flipDestination(f, 0, hideMask), nft.Accept(),
		))
	}
	return rules
}
