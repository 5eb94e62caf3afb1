package guard

import (
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// IPVS looks for a connection before it looks for a service, marked or not. An old
// one here that leads to the director that a packet comes from would send it back,
// and round it would go. So what another director sends for a marked service, and a
// socket here takes, is hidden from IPVS, packet by packet: from just before IPVS
// until just behind it the packet is for an address that has no service and no connection.
// Nobody else looks meanwhile: the route is found, address translation passes
// untracked packets by, and checksums are compared later, when all is as it was.
//
// Not every field will do: since Linux 7.2 a rule that writes another one than nft_payload.c
// lists is taken, and breaks off.

// HiddenMark is the mark of packets that are hidden. No service has it.
const HiddenMark = nft.MarkPrefix

// hidden changes the first byte of a destination, and changes it back.
const hidden = 0xf0

// hide adds what reveals packets behind IPVS. Until the directors are known the rules of an
// earlier process hide, perhaps in another way, and it is its own that have to reveal.
func hide(t *nft.Table, known bool) {
	shown := reveal.In(inetTable())
	shown.Kept = !known
	if known {
		for _, f := range nft.Families {
			shown.Rules = append(shown.Rules, nft.Rule{Comment: "destination revealed, IPv" + f.Name, Exprs: nft.Concat(
				f.Is(), markIs(HiddenMark), turnByte(f, f.Dest, 0, hidden),
			)})
		}
	}
	t.Chains = append(t.Chains, shown)
}

// hidingRules come before what else is said of packets from directors. Besides what
// it has scheduled, a director sends on what it does not know (see Relay): no
// beginnings of connections, and IPVS may know those here. They find at most a
// socket that listens, mostly on all addresses, and pass; open connections have an
// address, and those that are being opened or have been closed are sockets that
// the first rule does not match.
func hidingRules() []nft.Rule {
	rules := []nft.Rule{{Comment: "sent on by a director", Exprs: nft.Concat(senderIsDirector(), nft.IsTCPWithoutSYN(), nft.SocketIsWildcard(), nft.Accept())}}
	for _, f := range nft.Families {
		rules = append(rules, nft.Rule{Comment: "hidden from IPVS by its destination, IPv" + f.Name, Exprs: nft.Concat(
			f.Is(), senderIsDirector(), isMarked(f), hasSocket(), nft.Counter(), setMark(HiddenMark), turnByte(f, f.Dest, 0, hidden), nft.Accept(),
		)})
	}
	return rules
}
