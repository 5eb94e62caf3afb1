package peers

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// FromDirector returns the peer that a Director describes. Live and Rank depend on its Node and pod, and are not set.
func FromDirector(director *v1alpha1.Director) Peer {
	// A peer with an invalid address is still a peer.
	addr, _ := netip.ParseAddr(director.Status.Address)
	addr6, _ := netip.ParseAddr(director.Status.IPv6Address)
	syncAddr, _ := netip.ParseAddr(director.Status.SyncAddress)
	peer := Peer{
		Node:             director.Name,
		SyncAddress:      syncAddr,
		Sync:             syncReportOf(director),
		Address:          addr,
		IPv6Address:      addr6,
		MAC:              director.Status.MAC,
		Secondary:        secondaryOf(director),
		Candidate:        meta.IsStatusConditionTrue(director.Status.Conditions, v1alpha1.ConditionCandidate),
		Impaired:         impaired(director),
		KernelAnswers:    meta.IsStatusConditionTrue(director.Status.Conditions, v1alpha1.ConditionKernelAnswers),
		Cold:             cold(director),
		LacksFailStatic:  lacks(director, v1alpha1.CapabilityFailStatic),
		LacksRoutePolicy: lacks(director, v1alpha1.CapabilityRoutePolicy),
		LacksTransfer:    lacks(director, v1alpha1.CapabilityConnectionTransfer),
	}
	for _, prefix := range parsePrefixes(director.Status.Addresses) {
		if slices.Contains(peer.Addresses(), prefix.Addr()) {
			peer.PrimaryNetworks = append(peer.PrimaryNetworks, prefix)
		}
	}
	return peer
}

// lacks is false for a new Director, which has no status yet.
func lacks(director *v1alpha1.Director, capability v1alpha1.Capability) bool {
	return director.Status.Version != "" && !slices.Contains(director.Status.Capabilities, capability)
}

func secondaryOf(director *v1alpha1.Director) (all []Interface) {
	for _, reported := range director.Status.SecondaryInterfaces {
		all = append(all, Interface{
			MAC: reported.MAC, Addresses: parsePrefixes(reported.Addresses), Unnumbered: parsePrefixes(reported.UnnumberedNetworks),
		})
	}
	return all
}

func parsePrefixes(texts []string) (prefixes []netip.Prefix) {
	for _, text := range texts {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

func impaired(director *v1alpha1.Director) bool {
	routes := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionRoutesAdvertised)
	return meta.IsStatusConditionFalse(director.Status.Conditions, v1alpha1.ConditionFullyProgrammed) ||
		meta.IsStatusConditionFalse(director.Status.Conditions, v1alpha1.ConditionInterfacesReady) ||
		routes != nil && (routes.Status == metav1.ConditionFalse || routes.Reason == v1alpha1.ReasonSessionMissing)
}

// cold reports whether a director's connection sync is still catching up. A director whose sync has
// failed or is disabled is not cold, since waiting would not help.
func cold(director *v1alpha1.Director) bool {
	synced := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionConnectionsSynced)
	return synced != nil && (synced.Reason == v1alpha1.ReasonCold || synced.Reason == v1alpha1.ReasonStarting)
}

func syncReportOf(director *v1alpha1.Director) SyncReport {
	report := SyncReport{Ports: int(director.Status.SyncPorts), Forwards: forwards(director)}
	if synced := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionConnectionsSynced); synced != nil {
		report.Failed = synced.Reason == v1alpha1.ReasonSyncFailed || synced.Reason == v1alpha1.ReasonSyncDaemonTaken
	}
	return report
}

// forwards is false for a dead director, whose status is stale.
func forwards(director *v1alpha1.Director) bool {
	if meta.IsStatusConditionFalse(director.Status.Conditions, v1alpha1.ConditionAlive) {
		return false
	}
	established := func(p v1alpha1.BGPPeerStatus) bool { return p.State == v1alpha1.BGPEstablished }
	return len(director.Status.Groups) > 0 || slices.ContainsFunc(director.Status.BGPPeers, established)
}
