package guard

import (
	"fmt"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// UnscheduledMark is the firewall mark of packets that may only continue a connection that IPVS
// knows. No service uses it.
const UnscheduledMark = nft.MarkPrefix + 1

// addDirectors adds the set of the other directors. If directors is nil, its elements are kept.
func addDirectors(t *nft.Table, directors *[]net.HardwareAddr) {
	senders := nft.Set{Set: &nftables.Set{Table: inetTable(), Name: "directors", KeyType: nftables.TypeEtherAddr}}
	if senders.Exclusive = directors != nil; senders.Exclusive {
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
		marks.Rules = append(append(acceptOwnReplies(s), hidingRules()...), nft.NewRule("sent by one of "+digestMACs(*directors), senderIsDirector(), nft.Accept()))
		for _, f := range nft.Families {
			if s.Features.Has(Stateful) {
				marks.Rules = append(marks.Rules, f.Rule("stateful services without SYN",
					nft.IsTCPWithoutSYN(), f.ServiceIn(entrySet("stateful"+f.Version)), setMark(UnscheduledMark), nft.Accept()))
			}
			marks.Rules = append(marks.Rules, f.Rule("marked services", setServiceMark(f)))
		}
	}
	// Other programs, such as Calico, use the same mark bits, so only packets from IPVS are cleared.
	off := unmarkChain.In(inetTable())
	for _, f := range nft.Families {
		off.Rules = append(off.Rules, f.Rule("clear the mark of a service", markIsOurs(), f.IsVIP(f.Dest), setMark(0)),
			nft.NewRule("clear the mark of a tunnel, IPv"+f.Version, markIsOurs(), f.EncapsulatesVIP(), setMark(0)))
		if s.Features.Has(Translated) {
			off.Rules = append(off.Rules, f.Rule("clear the mark after NAT", markIsOurs(), isServer(f, f.Dest), setMark(0)))
		}
	}
	t.Chains = append(t.Chains, marks, off)
}

// digestMACs returns a short fingerprint of a set of directors, for a rule comment.
func digestMACs(macs []net.HardwareAddr) string {
	names := make([]string, 0, len(macs))
	for _, mac := range macs {
		names = append(names, mac.String())
	}
	slices.Sort(names)
	return fmt.Sprintf("%d directors (%s)", len(names), digest(names))
}

// isMarked matches packets of marked services and loads their mark.
func isMarked(f nft.Family) []expr.Any {
	return nft.Concat(f.LoadService(), nft.MapLookup("marks"+f.Version))
}

// setServiceMark sets the mark of packets for marked services.
func setServiceMark(f nft.Family) []expr.Any {
	return nft.Concat(isMarked(f), nft.Counter(), nft.StoreMeta(expr.MetaKeyMARK))
}
