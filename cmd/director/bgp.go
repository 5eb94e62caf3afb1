package main

import (
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director"
)

var bgpFamilies = map[v1alpha1.BGPFamily]bgp.Families{v1alpha1.BGPFamilyIPv4: bgp.IPv4, v1alpha1.BGPFamilyIPv6: bgp.IPv6}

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
		peer.Families |= bgpFamilies[family]
	}
	if spec.BFD != nil {
		peer.BFDInterval, peer.BFDMultiplier = spec.BFD.Interval.Duration, uint8(spec.BFD.Multiplier)
	}
	return peer
}

// routingOf converts the state of BGP, or returns nil if the pool does not use it.
func routingOf(s director.Status) *conditions.Routing {
	if !s.Routes.Enabled {
		return nil
	}
	routing := &conditions.Routing{Started: s.Routes.Started, Handicap: s.Routes.Handicap, RemoteLeader: s.Routes.RemoteLeader, Differing: s.DifferingTables}
	for _, peer := range s.Routes.Peers {
		status := v1alpha1.BGPPeerStatus{
			Name: peer.Name, State: v1alpha1.BGPConnecting, Since: timeOf(peer.Since), BFD: string(peer.BFD), Routes: int32(peer.Routes), LastError: peer.LastError,
		}
		if peer.Address.IsValid() {
			status.Address = peer.Address.String()
		}
		if peer.Idle {
			status.State = v1alpha1.BGPIdle
		} else if peer.Established {
			status.State = v1alpha1.BGPEstablished
		}
		for _, family := range []v1alpha1.BGPFamily{v1alpha1.BGPFamilyIPv4, v1alpha1.BGPFamilyIPv6} {
			if peer.Families.Has(bgpFamilies[family]) {
				status.Families = append(status.Families, family)
			}
		}
		routing.Peers = append(routing.Peers, status)
	}
	return routing
}
