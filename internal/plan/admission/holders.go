package admission

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// holders returns the Services that hold an address by its AddressClaim.
func (a *Admitter) holders(addr netip.Addr) []v1alpha1.AddressHolder {
	if spec := a.in.AddressClaims[addr]; spec != nil {
		return spec.Holders
	}
	return nil
}

// checkHolder rejects a Service's VirtualServer unless the Service holds the address; any tenant
// can set the label. Within its own pool the AddressClaim replaces the allow list, so that
// shrinking a range does not revoke an address.
func (a *Admitter) checkHolder(addr netip.Addr, vs *parsed.VirtualServer, allowed allowance) *Denial {
	if !slices.ContainsFunc(a.holders(addr), func(h v1alpha1.AddressHolder) bool {
		return h.Namespace == vs.Holder.Namespace && h.Service == vs.Holder.Name
	}) {
		return Deny(v1alpha1.ReasonAddressNotAllowed, "Service %s is not a holder of the AddressClaim for %s; "+
			"if you created this VirtualServer yourself, remove its label %s", vs.Holder, addr, v1alpha1.LabelService)
	}
	if pool := a.in.AddressClaims[addr].DirectorPoolName; pool != a.in.Pool.Name && !allowed.addresses.Contains(addr) {
		return Deny(v1alpha1.ReasonAddressNotAllowed, "Service %s holds %s in DirectorPool %q, not in %q", vs.Holder, addr, pool, a.in.Pool.Name)
	}
	return nil
}

// checkHeld protects an address that has holders, and their ports, from other VirtualServers, whatever their age.
func (a *Admitter) checkHeld(addr netip.Addr, vs *parsed.VirtualServer) *Denial {
	all := a.holders(addr)
	if !slices.ContainsFunc(all, func(h v1alpha1.AddressHolder) bool { return h.Namespace == vs.Name.Namespace }) {
		return Deny(v1alpha1.ReasonAddressInUse, "%s is allocated to a Service in another namespace; choose another address", addr)
	}
	held := map[string]string{}
	for _, h := range all {
		owner := "Service " + h.Service
		if h.Namespace != vs.Name.Namespace {
			owner = "a Service in another namespace"
		} else if vs.Holder.Name != "" {
			continue // A port that moves between two Services of one namespace must not get either rejected.
		}
		for _, port := range h.Ports {
			held[port] = owner
		}
	}
	if len(held) == 0 {
		return nil
	}
	for _, p := range vs.Ports {
		if owner := holderOf(p, held); owner != "" {
			return Deny(v1alpha1.ReasonConflict, "port %s of %s is allocated to %s; choose another address or port", p, addr, owner)
		}
	}
	return nil
}

// holderOf returns the holder of a port, or of any port in a range. held is keyed like 80/TCP.
func holderOf(p parsed.Port, held map[string]string) string {
	if p.End == 0 {
		return held[p.String()]
	}
	for _, port := range slices.Sorted(maps.Keys(held)) {
		if number, err := strconv.ParseUint(strings.TrimSuffix(port, "/"+p.Protocol.String()), 10, 16); err == nil && p.Range().Contains(p.Protocol, uint16(number)) {
			return held[port]
		}
	}
	return ""
}

// Acceptance is the only part of a VirtualServer's status that plans depend on. It is comparable.
type Acceptance struct {
	status metav1.ConditionStatus
	since  int64
}

// AcceptanceOf returns the Acceptance from the Accepted condition.
func AcceptanceOf(vs *v1alpha1.VirtualServer) Acceptance {
	if accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted); accepted != nil {
		return Acceptance{accepted.Status, accepted.LastTransitionTime.Unix()}
	}
	return Acceptance{}
}

// incumbents holds, by address, the VirtualServers whose status is Accepted=True.
//
// A rejected VirtualServer reserves nothing, and the oldest accepted one owns an address. By those
// rules alone, a tenant could leave an invalid VirtualServer on a free address, wait until another
// namespace uses the address, and take it over by fixing the spec. Only the status records that
// history.
type incumbents map[netip.Addr][]*v1alpha1.VirtualServer

func incumbentsOf(all []v1alpha1.VirtualServer) incumbents {
	found := incumbents{}
	for i := range all {
		if vs := &all[i]; vs.DeletionTimestamp == nil && AcceptanceOf(vs).status == metav1.ConditionTrue {
			for _, addr := range parsed.Addresses(vs) {
				found[addr] = append(found[addr], vs)
			}
		}
	}
	return found
}

// check rejects a VirtualServer that was already rejected when another namespace began to use the
// address.
func (i incumbents) check(addr netip.Addr, vs *v1alpha1.VirtualServer) *Denial {
	acceptance := AcceptanceOf(vs)
	if acceptance.status != metav1.ConditionFalse {
		return nil
	}
	if slices.ContainsFunc(i[addr], func(other *v1alpha1.VirtualServer) bool {
		return other.Namespace != vs.Namespace && other.CreationTimestamp.Unix() >= acceptance.since
	}) {
		return Deny(v1alpha1.ReasonAddressInUse, "another namespace began to use %s while this VirtualServer was rejected; choose another address", addr)
	}
	return nil
}
