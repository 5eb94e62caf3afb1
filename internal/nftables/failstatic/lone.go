package failstatic

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A director without a standby has nobody to wait for, so its kernel answers the first request. Only the
// chains classify4 and classify6 lead to these rules.
var (
	// lone holds the VIPs that no other director could announce. They do not expire.
	lone = set{name: "lone"}
	// contested holds those that another director has just probed. An announcement then removes the VIP, so that the
	// kernel of a dead director yields to a successor. That director probes and announces in turn.
	contested = set{"contested", 10 * time.Second}

	loneChain      = nft.ChainSpec{Name: "lone"}
	loneReplyChain = nft.ChainSpec{Name: "lone-reply"}
	// probeReplyChain is for ARP. The reply to an NDP probe keeps its mark without a further rule.
	probeReplyChain = nft.ChainSpec{Name: "probe-reply"}
)

func enterLone(f nft.Family, target nft.AddressField) nft.Rule {
	return nft.NewRule("for a lone director's VIP", nft.SkipInCopies(), target.In(lone.of(f)), loneChain.For(f).Jump())
}

func loneChains(table *nftables.Table, s Settings) []nft.Chain {
	return []nft.Chain{
		loneChain.For(nft.IPv4).In(table, classifyLoneARP(s)...),
		loneChain.For(nft.IPv6).In(table, classifyLoneNDP(s)...),
		loneReplyChain.For(nft.IPv4).In(table, slices.Concat(replyByARP(s), sendCopy(s), restoreARP())...),
		probeReplyChain.For(nft.IPv4).In(table, replyToARPProbe(s)...),
		loneReplyChain.For(nft.IPv6).In(table, slices.Concat(replyByNDP(s), sendCopy(s), restoreNDP())...),
	}
}

// replyToARPProbe marks the reply, so that a successor can tell it from that of another program on this node.
func replyToARPProbe(s Settings) []nft.Rule {
	mark := nft.NewRule("mark the reply", arpTargetMAC.Set(ethernet.ProbeMAC[:]))
	unmark := nft.NewRule("remove the mark", arpTargetMAC.SetTo(nft.EtherSaddr))
	return slices.Concat(replyByARP(s), []nft.Rule{mark}, sendCopy(s), []nft.Rule{unmark}, restoreARP())
}

// A director sends each announcement to its peers by unicast too, and probes for other owners. Any other
// host's announcement is a broadcast.
func isUnicast() nft.Expr { return nft.PacketType.Is(unix.PACKET_HOST) }

func contest(f nft.Family, vip nft.AddressField) nft.Expr {
	return nft.All(nft.SkipInCopies(), vip.UpdateIn(contested.of(f), nft.DefaultTimeout))
}

func yieldIfContested(f nft.Family, vip nft.AddressField) nft.Expr {
	return nft.All(nft.SkipInCopies(), vip.In(contested.of(f)), vip.DeleteFrom(lone.of(f)), nft.Return())
}

// afterProbe normally lets a probe continue to its reply, or another pool would take the address for a free one.
func afterProbe(s Settings) nft.Expr {
	if s.IgnoreProbes {
		return nft.Return()
	}
	return nil
}

// classifyLoneARP also answers the nodes of other directors. Without a running director, they are clients.
func classifyLoneARP(s Settings) []nft.Rule {
	isProbe, isRequest := arpTargetMAC.Is(ethernet.ProbeMAC[:]), arpOperation.Is(uint16(ethernet.ARPRequest))
	isAnnouncement := nft.All(nft.SkipInCopies(), arpSenderIP.In(lone.of(nft.IPv4)))
	return []nft.Rule{
		nft.NewRule("a standby points to this node", arpSenderMAC.Is(s.MAC[:]), nft.Return()),
		nft.NewRule("announced by a director", isUnicast(), isAnnouncement, contest(nft.IPv4, arpSenderIP)),
		nft.NewRule("announced by a successor", isAnnouncement, yieldIfContested(nft.IPv4, arpSenderIP)),
		// Any host can send a stray announcement. This director has no standby, so nothing would answer for the
		// VIP if its kernel yielded to one.
		nft.NewRule("announced by another host", isAnnouncement, nft.Return()),
		nft.NewRule("probe of a director", isProbe, contest(nft.IPv4, arpTargetIP), afterProbe(s)),
		nft.NewRule("probe to answer", isProbe, isRequest, probeReplyChain.For(nft.IPv4).Goto()),
		nft.NewRule("request", isRequest, loneReplyChain.For(nft.IPv4).Goto()),
	}
}

func classifyLoneNDP(s Settings) []nft.Rule {
	return slices.Concat([]nft.Rule{
		nft.NewRule("announced by a director", isUnicast(), isAdvertisement(), contest(nft.IPv6, ndpTarget)),
		nft.NewRule("announced by a successor", isAdvertisement(), yieldIfContested(nft.IPv6, ndpTarget)),
		nft.NewRule("no solicitation", nft.Not(isSolicitation()), nft.Return()),
		nft.NewRule("probe of a director", flowLabel.Is(ethernet.ProbeFlowLabel), contest(nft.IPv6, ndpTarget), afterProbe(s)),
	}, selectSolicitations(loneReplyChain))
}

// SetLone makes the kernel answer every request for the VIPs in add, without a time limit, until another director
// takes over. For the VIPs in remove, only Arm applies again.
func (t Tables) SetLone(link string, add, remove []netip.Addr) error {
	if len(add)+len(remove) == 0 {
		return nil
	}
	return t.write(link, func(conn *nftables.Conn) (err error) {
		for _, f := range nft.Families {
			vips := lone.in(tableOf(link), f)
			err = errors.Join(err, queueDeletion(conn, vips, elementsOf(f, remove, 0)), nft.QueueElements(conn, vips, nil, elementsOf(f, add, 0)))
		}
		return err
	})
}

// Lone lists the VIPs that SetLone has added on an interface.
func (t Tables) Lone(link string) ([]netip.Addr, error) { return t.list(link, lone) }
