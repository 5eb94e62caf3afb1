//go:build rig

package robustness

import (
	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

// rackOf lists the nodes outside the first rack.
var rackOf = map[string]int{"director3": 1, "worker2": 1}

func useRacks(spec *v1alpha1.DirectorPoolSpec) {
	addresses := convert[v1alpha1.AddressRange](vips[robustness.Racks])
	spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: addresses}}
	spec.BGP = rigtest.FabricBGP()
	spec.BGP.Ranges = []v1alpha1.BGPRange{{
		Addresses: addresses, Announce: v1alpha1.AnnounceBGP, Aggregate: &v1alpha1.BGPAggregate{IPv4PrefixLength: 24, IPv6PrefixLength: 64},
	}}
}

// podService returns the service whose servers are pods.
func podService() robustness.Service {
	if *racks {
		return robustness.Racks
	}
	return robustness.Node
}
