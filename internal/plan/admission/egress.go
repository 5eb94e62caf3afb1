package admission

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// CheckEgress returns why the pods of an accepted VirtualServer may not open connections from one of its addresses,
// or nil. Unlike other grants, one entry must have both the address and the permission.
func (a *Admitter) CheckEgress(addr netip.Addr, vs *v1alpha1.VirtualServer) *Denial {
	granted := slices.ContainsFunc(a.in.Pool.Spec.Allow, func(rule v1alpha1.AllowRule) bool {
		return rule.Egress == v1alpha1.PermissionAllowed && a.selects(&rule.NamespaceSelector, vs.Namespace) &&
			iprange.ParseAll(rule.Addresses).Contains(addr)
	})
	if !granted {
		return Deny(v1alpha1.ReasonEgressNotAllowed,
			"DirectorPool %q does not allow egress from %s in namespace %s; add an entry with that address and egress: Allowed to its spec.allow",
			a.in.Pool.Name, addr, vs.Namespace)
	}
	shared := slices.ContainsFunc(a.holders(addr), func(h v1alpha1.AddressHolder) bool { return h.Namespace != vs.Namespace })
	// A Service of another namespace can join the address after egress has begun. That must not change the source
	// address of working pods, so checkJoinsEgress rejects the newcomer instead.
	if shared && !usesEgress(vs) {
		return Deny(v1alpha1.ReasonEgressNotAllowed, "%s is shared with another namespace; egress needs an address of its own", addr)
	}
	return nil
}

// usesEgress reports whether egress was granted earlier. Only the status records that history.
func usesEgress(vs *v1alpha1.VirtualServer) bool {
	return vs.Spec.Egress != nil && vs.Status.Egress != nil
}

// checkJoinsEgress rejects a Service that shares an address after another namespace has begun to connect from it.
func (a *Admitter) checkJoinsEgress(addr netip.Addr, vs *parsed.VirtualServer) *Denial {
	for i := range a.in.VirtualServers {
		other := &a.in.VirtualServers[i]
		if other.Namespace == vs.Name.Namespace || !usesEgress(other) {
			continue
		}
		holds := slices.ContainsFunc(a.holders(addr), func(h v1alpha1.AddressHolder) bool { return h.Namespace == other.Namespace })
		if holds && slices.Contains(EgressAddresses(other), addr) {
			return Deny(v1alpha1.ReasonAddressInUse, "another namespace uses %s for egress, so it cannot be shared; choose another address", addr)
		}
	}
	return nil
}

// EgressAddresses returns the lowest address of each family.
func EgressAddresses(vs *v1alpha1.VirtualServer) []netip.Addr {
	return slices.CompactFunc(parsed.Addresses(vs), func(a, b netip.Addr) bool { return a.Is4() == b.Is4() })
}
