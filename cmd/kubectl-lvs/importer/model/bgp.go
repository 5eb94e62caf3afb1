package model

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// ReportUnreached warns if none of a policy's peers receives the family of some addresses. By default, a peer
// receives only the family of its own address.
func ReportUnreached(report source.Report, at source.Pos, bgp *v1alpha1.BGP, policy v1alpha1.BGPRange, addresses v1alpha1.AddressRange) {
	family := familyOf(string(addresses))
	reaches := func(names []string) bool {
		return slices.ContainsFunc(bgp.Peers, func(p v1alpha1.BGPPeer) bool {
			receives := slices.Contains(p.Families, family) || len(p.Families) == 0 && familyOf(string(p.Address)) == family
			return receives && (len(names) == 0 || slices.Contains(names, p.Name))
		})
	}
	if !reaches(policy.Peers) || policy.Aggregate != nil && !reaches(policy.Aggregate.Peers) {
		report.Warnf(at, "no peer receives the %s range %s; if a session of the other family carried it, "+
			"set bgp.peers[].families to [IPv4, IPv6]", family, addresses)
	}
}

func familyOf(address string) v1alpha1.BGPFamily {
	if strings.Contains(address, ":") {
		return v1alpha1.BGPFamilyIPv6
	}
	return v1alpha1.BGPFamilyIPv4
}
