package plan

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// holders returns the Services that hold an address by its AddressClaim.
func holders(s *Snapshot, addr netip.Addr) []v1alpha1.AddressHolder {
	if spec := s.AddressClaims[addr]; spec != nil {
		return spec.Holders
	}
	return nil
}

// checkHolder refuses a Service's VirtualServer unless the Service holds the address. The AddressClaim replaces
// the allow list of its own pool, so that a range that shrinks takes no address away. Any tenant can set the label.
func checkHolder(s *Snapshot, addr netip.Addr, of *claim, allowed allowance) *refusal {
	if !slices.ContainsFunc(holders(s, addr), func(h v1alpha1.AddressHolder) bool {
		return h.Namespace == of.holder.Namespace && h.Service == of.holder.Name
	}) {
		return refuse(v1alpha1.ReasonAddressNotAllowed, "Service %s does not have %s by its AddressClaim", of.holder, addr)
	}
	if pool := s.AddressClaims[addr].DirectorPoolName; pool != s.Pool.Name && !allowed.addresses.Contains(addr) {
		return refuse(v1alpha1.ReasonAddressNotAllowed, "Service %s has %s in DirectorPool %q, not in %q", of.holder, addr, pool, s.Pool.Name)
	}
	return nil
}

// checkHeld protects an address that has holders, and their ports, from other VirtualServers, whatever their age.
func checkHeld(s *Snapshot, addr netip.Addr, of *claim) *refusal {
	all := holders(s, addr)
	if !slices.ContainsFunc(all, func(h v1alpha1.AddressHolder) bool { return h.Namespace == of.name.Namespace }) {
		return refuse(v1alpha1.ReasonAddressInUse, "%s belongs to a Service of another namespace by its AddressClaim", addr)
	}
	held := map[string]string{}
	for _, h := range all {
		owner := "Service " + h.Service
		if h.Namespace != of.name.Namespace {
			owner = "a Service of another namespace"
		} else if of.holder.Name != "" {
			continue // A port that moves between two Services of one namespace must not refuse either of them.
		}
		for _, port := range h.Ports {
			held[port] = owner
		}
	}
	if len(held) == 0 {
		return nil
	}
	for _, p := range of.ports {
		if owner, taken := held[p.String()]; taken {
			return refuse(v1alpha1.ReasonConflict, "port %s of %s belongs to %s", p, addr, owner)
		}
	}
	return nil
}

// Acceptance is the only part of a VirtualServer's status that plans depend on. It is comparable.
type Acceptance struct {
	status metav1.ConditionStatus
	since  int64
}

// AcceptanceOf reads the condition Accepted.
func AcceptanceOf(vs *v1alpha1.VirtualServer) Acceptance {
	if accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted); accepted != nil {
		return Acceptance{accepted.Status, accepted.LastTransitionTime.Unix()}
	}
	return Acceptance{}
}

// incumbents are, by address, the VirtualServers whose status says that they are accepted.
//
// A refused VirtualServer reserves nothing, and the oldest accepted one owns an address. By those rules alone, a
// tenant could leave an invalid VirtualServer on a free address, wait until another namespace uses the address,
// and take it over by a correction. Only the status records that history.
type incumbents map[netip.Addr][]*v1alpha1.VirtualServer

func incumbentsOf(all []v1alpha1.VirtualServer) incumbents {
	found := incumbents{}
	for i := range all {
		if vs := &all[i]; vs.DeletionTimestamp == nil && AcceptanceOf(vs).status == metav1.ConditionTrue {
			for _, key := range Keys(vs) {
				found[key.Addr] = append(found[key.Addr], vs)
			}
		}
	}
	return found
}

// check refuses a VirtualServer that was already refused when another namespace began to use the address.
func (i incumbents) check(addr netip.Addr, vs *v1alpha1.VirtualServer) *refusal {
	acceptance := AcceptanceOf(vs)
	if acceptance.status != metav1.ConditionFalse {
		return nil
	}
	if slices.ContainsFunc(i[addr], func(other *v1alpha1.VirtualServer) bool {
		return other.Namespace != vs.Namespace && other.CreationTimestamp.Unix() >= acceptance.since
	}) {
		return refuse(v1alpha1.ReasonAddressInUse, "%s belongs to another namespace, which began to use it while this VirtualServer was refused", addr)
	}
	return nil
}
