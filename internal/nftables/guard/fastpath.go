package guard

import (
	"net"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Nearly all packets come from an external client, are for a service, and leave through IPVS. The
// rules in this file give them the same result as the rules in tracking.go, with a single set
// lookup. The node's other traffic leaves next, and then the packets that another director has scheduled.
// A packet that they do not accept continues with those rules.

// maxComparedDirectors is the number of comparisons that cost about as much as one set lookup.
const maxComparedDirectors = 4

// addFastPath appends the rules for external clients to the prerouting and output chains. Each
// expression costs about 1% of what IPVS does with a packet, so these rules have no counter.
func addFastPath(t *nft.Table, s Settings, prerouting, output *nft.Chain) {
	isClient := senderIsClient(s.Directors)
	prerouting.Add(nft.NewRule("not by an uplink", nft.Not(s.uplinks().match()), otherLinksChain.Goto()))
	var scheduled []nft.Rule
	for _, f := range nft.Families {
		checks := clientsChain.For(f).In(inetTable(), serviceChecks(f, s.Features)...)
		comment, verdict := "accept", nft.All(nft.NoTrack(), nft.Accept())
		if len(checks.Rules) > 0 {
			checks.Add(nft.NewRule("untracked", verdict))
			comment, verdict = "check", clientsChain.For(f).Goto()
		}
		var notSpoofed nft.Expr
		if f == nft.IPv4 {
			notSpoofed = nft.Not(nft.SourceIsLocal())
		}
		t.Chains = append(t.Chains, checks)
		prerouting.Add(f.Rule(comment+" external clients", isService(f), isClient, notSpoofed, verdict))
		match := nft.All(isService(f), notSpoofed)
		if s.Features.Has(Proxied) {
			// These must stay untagged, and count against the limit.
			match = nft.All(match, f.Service().NotIn("proxied"+f.Version))
		}
		for _, isDirector := range directorMatches(s.Directors) {
			scheduled = append(scheduled, f.Rule(comment+" what a director has scheduled", isDirector, match, nft.SetTag(nft.TagDirector), verdict))
		}
	}
	prerouting.Add(acceptOtherIncoming(s, true)...)
	prerouting.Add(scheduled...)
	otherLinks := otherLinksChain.In(inetTable(), acceptOwnPods())
	otherLinks.Add(acceptOtherIncoming(s, len(s.Links) > 0)...)
	otherLinks.Add(nft.NewRule("the remaining packets", classifyChain.Goto()))
	t.Chains = append(t.Chains, otherLinks)

	comment, next := "forwarded for a client", handshakes.Chain
	if s.Features.Has(Translated) {
		comment, next = "forwarded or translated for a client", translatedChain
	}
	output.Add(nft.NewRule(comment, nft.IsUntracked(), nft.Not(nft.IsTagged()), nft.Not(leavesByLoopback()), next.Goto()))
	output.Add(untrackOwnTraffic(s)...)
	output.Add(watchBFD(s)...)
	for _, f := range nft.Families {
		other := nft.All(nft.Not(f.ToVIP()), nft.Not(f.FromVIP()), nft.IsTCPOrUDP())
		if s.Features.Has(Translated) {
			other = nft.All(other, nft.Not(nft.IsTagged()))
		}
		output.Add(f.Rule("other traffic", other, nft.Accept()))
	}
}

// serviceChecks returns the rules of toVIPRules that a packet for a service must pass before it is accepted.
func serviceChecks(f nft.Family, features Features) (rules []nft.Rule) {
	if features.Has(Restricted) {
		rules = append(rules, enforceSourceRanges(f))
	}
	if features.Has(Limited) {
		rules = append(rules, enforceLimits(f))
	}
	if features.Has(Proxied) {
		rules = append(rules, acceptProxied(f))
	}
	if features.Has(Masqueraded) {
		rules = append(rules, tagMasqueraded(f))
	}
	return rules
}

// acceptOwnPods leaves the packets for local pods to package lasthop.
func acceptOwnPods() nft.Rule {
	return nft.NewRule("chosen by this node's IPVS", nft.IIFName.Is(netstate.OwnPodsEnd), nft.Accept())
}

// acceptOtherIncoming accepts the packets that no rule of preroutingRules would match. Those rules also
// handle connection sync, and drop spoofed IPv4 sources on the interfaces that have accept_local.
func acceptOtherIncoming(s Settings, acceptsLocal bool) []nft.Rule {
	// Forwarded packets stay tracked, because they may need NAT.
	rules := watchBFD(s, nft.DestType.Is(unix.RTN_LOCAL))
	multicast := map[nft.Family]string{nft.IPv4: "224.0.0.0/4", nft.IPv6: "ff00::/8"}
	for _, f := range nft.Families {
		if s.Features.Has(Translated) {
			rules = append(rules, untrackReplies(f))
		}
		other := nft.All(nft.Not(f.ToVIP()), nft.Not(f.FromVIP()), nft.Not(nft.InNetwork(f.Daddr(), netip.MustParsePrefix(multicast[f]))))
		if f == nft.IPv4 && acceptsLocal {
			other = nft.All(other, nft.Not(nft.SourceIsLocal()))
		}
		rules = append(rules, f.Rule("other traffic", other, nft.Accept()))
	}
	return rules
}

// senderIsClient matches packets that no other director sent.
func senderIsClient(directors *[]net.HardwareAddr) nft.Expr {
	if directors == nil || len(*directors) > maxComparedDirectors {
		return nft.Not(senderIsDirector())
	}
	return senderIsNoneOf(*directors)
}

// directorMatches returns alternatives that together match the packets that another director sent.
func directorMatches(directors *[]net.HardwareAddr) (matches []nft.Expr) {
	if directors == nil || len(*directors) > maxComparedDirectors {
		return []nft.Expr{senderIsDirector()}
	}
	for _, mac := range *directors {
		matches = append(matches, nft.EtherSaddr.Is(mac))
	}
	return matches
}

func senderIsNoneOf(macs []net.HardwareAddr) (match nft.Expr) {
	for _, mac := range macs {
		match = nft.All(match, nft.EtherSaddr.IsNot(mac))
	}
	return match
}
