package app

import (
	"cmp"
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/report"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// bgpOf returns the BGP settings for a node, or nil. The API server has validated and defaulted the
// spec. An invalid selector matches nothing.
func bgpOf(spec *v1alpha1.BGP, node labels.Set) *bgp.Settings {
	if spec == nil {
		return nil
	}
	settings := &bgp.Settings{
		ASN: uint32(spec.LocalASN), LocalPreference: uint32(spec.LocalPreference), Communities: communitiesOf(spec.Communities),
		Withdraw: spec.Withdraw == v1alpha1.WithdrawWhenUnavailable, Racks: spec.RackLabel != "",
	}
	for i := range spec.Ranges {
		settings.Ranges = append(settings.Ranges, bgpRangeOf(&spec.Ranges[i], spec.Withdraw))
	}
	for i := range spec.Peers {
		peer := bgpPeerOf(&spec.Peers[i])
		selector, err := metav1.LabelSelectorAsSelector(spec.Peers[i].NodeSelector)
		selected := spec.Peers[i].NodeSelector == nil || err == nil && selector.Matches(node)
		if i == 0 || selected && len(settings.Peers) == 0 {
			settings.FirstPeer = peer.Address
		}
		if selected {
			settings.Peers = append(settings.Peers, peer)
		}
	}
	return settings
}

func bgpPeerOf(spec *v1alpha1.BGPPeer) bgp.Peer {
	peer := bgp.Peer{
		Name: spec.Name, ASN: uint32(spec.ASN), Port: uint16(spec.Port), Hops: uint8(spec.Hops), PasswordKey: spec.PasswordKey, HoldTime: spec.HoldTime.Duration,
		LocalASN: uint32(spec.LocalASN), TTLSecurity: spec.TTLSecurity == v1alpha1.TTLSecurityEnabled,
	}
	// Both are optional.
	peer.Address, _ = netip.ParseAddr(string(spec.Address))
	peer.SourceNetwork, _ = netip.ParsePrefix(spec.SourceNetwork)
	for _, family := range spec.Families {
		peer.Families |= report.BGPFamilies[family]
	}
	if spec.BFD != nil {
		peer.BFDInterval = spec.BFD.Interval.Duration
		peer.BFDMultiplier = uint8(spec.BFD.Multiplier)
	}
	if spec.GracefulRestart != nil {
		peer.RestartTime = spec.GracefulRestart.RestartTime.Duration
	}
	return peer
}

func bgpRangeOf(spec *v1alpha1.BGPRange, withdraw v1alpha1.BGPWithdraw) bgp.Range {
	r := bgp.Range{
		NoL2:     spec.Announce == v1alpha1.AnnounceBGP,
		NoBGP:    spec.Announce == v1alpha1.AnnounceL2,
		Withdraw: cmp.Or(spec.Withdraw, withdraw) == v1alpha1.WithdrawWhenUnavailable,
		Hosts:    bgp.Export{Peers: spec.Peers, Communities: communitiesOf(spec.Communities), LocalPreference: uint32(spec.LocalPreference)},
	}
	for _, span := range iprange.ParseAll(spec.Addresses) {
		r.Spans = append(r.Spans, [2]netip.Addr{span.First(), span.Last()})
	}
	if a := spec.Aggregate; a != nil {
		r.Length4 = int(a.IPv4PrefixLength)
		r.Length6 = int(a.IPv6PrefixLength)
		r.Aggregates = bgp.Export{Peers: a.Peers, Communities: communitiesOf(a.Communities), LocalPreference: uint32(a.LocalPreference)}
		if len(a.Peers) == 0 {
			r.Aggregates.Peers = spec.Peers
		}
	}
	return r
}

func communitiesOf(texts []v1alpha1.BGPCommunity) (all []bgp.Community) {
	for _, text := range texts {
		if community, err := bgp.ParseCommunity(string(text)); err == nil {
			all = append(all, community)
		}
	}
	return all
}
