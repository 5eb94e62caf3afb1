package conditions

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// LimitGap describes the packets that can create IPVS entries without counting toward a VirtualServer's connectionLimit,
// or returns "". A pool with BGP cannot turn sloppy mode off for a limit, and the guard shields only marked TCP services.
func LimitGap(spec *v1alpha1.VirtualServerSpec, usesBGP bool) string {
	has := func(protocol v1alpha1.Protocol) bool {
		return slices.ContainsFunc(spec.Ports, func(p v1alpha1.Port) bool { return p.Protocol == protocol })
	}
	hasConnections := has(v1alpha1.ProtocolTCP) || has(v1alpha1.ProtocolSCTP)
	persistentNAT := spec.Persistence != nil && spec.ForwardingMethod == v1alpha1.ForwardingMethodNAT
	unshielded := persistentNAT || has(v1alpha1.ProtocolSCTP)
	const gap = "packets without SYN or INIT can create connections, and connectionLimit does not count them"
	switch {
	case spec.ConnectionLimit == nil, proxied(spec), !hasConnections:
		return ""
	case spec.Scheduler == v1alpha1.SchedulerMaglevHashing && spec.Persistence == nil:
		return "with the scheduler mh, " + gap
	case usesBGP && unshielded:
		return "while any service of the pool uses the scheduler mh, " + gap
	default:
		return ""
	}
}

// failoverGap describes the failover that a VirtualServer with the scheduler mh loses to the limit of another, or returns "".
// It does not name that one, which may belong to another tenant.
func (in Outcome) failoverGap() string {
	if in.UsesBGP || len(in.SloppyBlocked) == 0 || proxied(&in.VirtualServer.Spec) {
		return ""
	}
	for _, service := range servicesOf(in) {
		stateless := in.Addresses[service.Key.Addr].Desired.State.Services[service].Stateless()
		if stateless && slices.Contains(in.SloppyBlocked, service.Protocol) {
			return "another VirtualServer of the pool has a connectionLimit, so despite the scheduler mh, " +
				"only the connections that connection sync has copied survive a director's crash"
		}
	}
	return ""
}

// ignoredDenial describes the first entry of deniedSources that denies no client, or returns "".
func ignoredDenial(spec *v1alpha1.VirtualServerSpec) string {
	for _, text := range spec.DeniedSources {
		if _, err := iprange.Parse(string(text)); err != nil {
			return "an entry of deniedSources is ignored: " + err.Error()
		}
	}
	return ""
}
