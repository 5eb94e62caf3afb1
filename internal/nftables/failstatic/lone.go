package failstatic

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A director without a standby has nobody to wait for, so its kernel answers the first request. Only the
// chains classify4 and classify6 lead to these rules. 0.6.0 replaces those chains, which disables them.
var (
	// lone holds the VIPs that no other director could announce. They do not expire.
	lone = set{name: "lone"}
	// contested holds those for which another director has appeared. Like armed VIPs, they get an answer only to a
	// repeated request, and an announcement ends that. The kernel of a dead director thus yields to a successor.
	contested = set{name: "contested"}

	loneChain        = nft.ChainSpec{Name: "lone"}
	loneRequestChain = nft.ChainSpec{Name: "lone-request"}
)

func enterLone(f nft.Family, target nft.AddressField) nft.Rule {
	return nft.NewRule("for a lone director's VIP", nft.SkipInCopies(), target.In(lone.of(f)), loneChain.For(f).Jump())
}

func loneChains(table *nftables.Table, s Settings) []nft.Chain {
	return []nft.Chain{
		loneChain.For(nft.IPv4).In(table, classifyLoneARP(s)...),
		loneChain.For(nft.IPv6).In(table, classifyLoneNDP()...),
		loneRequestChain.For(nft.IPv4).In(table, answerUnlessContested(nft.IPv4, arpTargetIP)...),
		loneRequestChain.For(nft.IPv6).In(table, answerUnlessContested(nft.IPv6, ndpTarget)...),
	}
}

// A director sends each announcement to its peers by unicast too, and probes for other owners. Any other
// host's announcement is a broadcast.
func isUnicast() nft.Expr { return nft.PacketType.Is(unix.PACKET_HOST) }

func contest(f nft.Family, vip nft.AddressField) nft.Expr {
	return nft.All(nft.SkipInCopies(), vip.AddTo(contested.of(f), nft.DefaultTimeout))
}

func yieldIfContested(f nft.Family, vip nft.AddressField) nft.Expr {
	return nft.All(nft.SkipInCopies(), vip.In(contested.of(f)), vip.DeleteFrom(lone.of(f)), nft.Return())
}

func classifyLoneARP(s Settings) []nft.Rule {
	isAnnouncement := nft.All(nft.SkipInCopies(), arpSenderIP.In(lone.of(nft.IPv4)))
	return []nft.Rule{
		nft.NewRule("a standby points to this node", arpSenderMAC.Is(s.MAC[:]), nft.Return()),
		nft.NewRule("announced by a director", isUnicast(), isAnnouncement, contest(nft.IPv4, arpSenderIP)),
		nft.NewRule("announced by a successor", isAnnouncement, yieldIfContested(nft.IPv4, arpSenderIP)),
		nft.NewRule("announced by another host", isAnnouncement, nft.Return()),
		nft.NewRule("probe of a director", arpTargetMAC.Is(ethernet.ProbeMAC[:]), contest(nft.IPv4, arpTargetIP), nft.Return()),
		nft.NewRule("request", arpOperation.Is(uint16(ethernet.ARPRequest)), loneRequestChain.For(nft.IPv4).Goto()),
	}
}

func classifyLoneNDP() []nft.Rule {
	return slices.Concat([]nft.Rule{
		nft.NewRule("announced by a director", isUnicast(), isAdvertisement(), contest(nft.IPv6, ndpTarget)),
		nft.NewRule("announced by a successor", isAdvertisement(), yieldIfContested(nft.IPv6, ndpTarget)),
		nft.NewRule("no solicitation", nft.Not(isSolicitation()), nft.Return()),
		nft.NewRule("probe of a director", flowLabel.Is(ethernet.ProbeFlowLabel), contest(nft.IPv6, ndpTarget), nft.Return()),
	}, selectSolicitations(loneRequestChain))
}

// answerUnlessContested also answers the nodes of other directors. Without a running director, they are clients.
func answerUnlessContested(f nft.Family, target nft.AddressField) []nft.Rule {
	first := nft.NewRule("no other director", nft.SkipInCopies(), target.NotIn(contested.of(f)), nft.Counter(), replyChain.For(f).Goto())
	// The calling chain would take the request for its own repetition.
	last := nft.NewRule("do not return", nft.Accept())
	return slices.Concat([]nft.Rule{first}, awaitRepetition(f, target), []nft.Rule{last})
}

// SetLone makes the kernel answer every request for the VIPs in add, without a time limit, until another director
// takes over. It forgets that one has appeared. For the VIPs in remove, only Arm applies again.
func (t Tables) SetLone(link string, add, remove []netip.Addr) error {
	if len(add)+len(remove) == 0 {
		return nil
	}
	return t.write(link, func(conn *nftables.Conn) (err error) {
		for _, f := range nft.Families {
			vips := lone.in(tableOf(link), f)
			err = errors.Join(err,
				queueDeletion(conn, contested.in(tableOf(link), f), elementsOf(f, slices.Concat(add, remove), 0)),
				queueDeletion(conn, vips, elementsOf(f, remove, 0)),
				nft.QueueElements(conn, vips, nil, elementsOf(f, add, 0)))
		}
		return err
	})
}

// Lone lists the VIPs that SetLone has added on an interface.
func (t Tables) Lone(link string) ([]netip.Addr, error) { return t.list(link, lone) }
