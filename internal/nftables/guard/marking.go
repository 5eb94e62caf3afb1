package guard

import (
	"net"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// UnscheduledMark is the firewall mark of packets that may only continue a connection that IPVS
// knows. No service uses it.
const UnscheduledMark = nft.MarkPrefix + 1

// addDirectors adds the set of the other directors. If directors is nil, its elements are kept.
func addDirectors(t *nft.Table, directors *[]net.HardwareAddr) {
	senders := nft.Set{Set: &nftables.Set{Table: inetTable(), Name: "directors", KeyType: nftables.TypeEtherAddr}}
	senders.Exclusive = directors != nil
	if senders.Exclusive {
		for _, mac := range *directors {
			senders.Elements = append(senders.Elements, nftables.SetElement{Key: mac})
		}
	}
	t.Sets = append(t.Sets, senders)
}

// addMarking adds the rules that set the firewall mark of marked services, so that IPVS schedules
// them. Packets from the pool's other directors are not marked: they are already scheduled, and
// this node is their real server. The mark is cleared when IPVS forwards the packet.
//
// If the directors are unknown, the rules of an earlier process are kept.
func addMarking(t *nft.Table, s Settings) {
	marks, directors := markChain.In(inetTable()), s.Directors
	marks.KeepRules = directors == nil
	if directors != nil {
		marks.Add(acceptOwnReplies(s)...)
		t.AddChain(inetTable(), fromDirectorChain, hidingRules()...)
		// If IPVS scheduled such a packet again, it could loop until its hop limit expires. This node's role does
		// not show whether a packet was scheduled: neighbors keep sending to a former director, and each group has
		// its own. The sender's MAC address does.
		marks.Add(nft.NewRule("sent by a director", senderIsDirector(), fromDirectorChain.Goto()))
		for _, f := range nft.Families {
			if s.Features.Has(Stateful) {
				// Sloppy mode applies to the whole node, and would give a packet of an unknown connection to an
				// arbitrary server. With a mark that no service has, IPVS can only continue a connection that it
				// knows.
				marks.Add(f.Rule("stateful services without SYN",
					nft.IsTCPWithoutSYN(), f.Service().In("stateful"+f.Version), nft.Mark.Set(UnscheduledMark), nft.Accept()))
			}
			// IPVS compares the whole mark, so the bits of other programs must be overwritten. Routing and
			// filtering are done by now. A request to masquerade is lost, which direct routing requires anyway.
			marks.Add(f.Rule("marked services", nft.Mark.SetTo(serviceMark(f).Counted())))
		}
	}
	// Other programs, such as Calico, use the same mark bits, so only packets from IPVS are cleared.
	off := unmarkChain.In(inetTable())
	for _, f := range nft.Families {
		off.Add(f.Rule("clear the mark of a service", markIsOurs(), f.ToVIP(), nft.Mark.Set(0)),
			nft.NewRule("clear the mark of a tunnel, IPv"+f.Version, markIsOurs(), f.EncapsulatesVIP(), nft.Mark.Set(0)))
		if s.Features.Has(Translated) {
			off.Add(f.Rule("clear the mark after NAT", markIsOurs(), toServer(f), nft.Mark.Set(0)))
		}
	}
	t.Chains = append(t.Chains, marks, off)
}

// serviceMark exists for the packets of marked services.
func serviceMark(f nft.Family) nft.Value { return f.Service().Map("marks" + f.Version) }
