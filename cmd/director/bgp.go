package main

import (
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/report"
)

// bgpOf returns the BGP settings for a node, or nil. The API server has validated and defaulted the
// spec. An invalid selector matches nothing.
func bgpOf(spec *v1alpha1.BGP, node labels.Set) *bgp.Settings {
	if spec == nil {
		return nil
	}
	settings := &bgp.Settings{ASN: uint32(spec.LocalASN), LocalPreference: uint32(spec.LocalPreference)}
	for _, text := range spec.Communities {
		if community, err := bgp.ParseCommunity(string(text)); err == nil {
			settings.Communities = append(settings.Communities, community)
		}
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
	return peer
}
