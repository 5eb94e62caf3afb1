package admission

import (
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// ControlPlane identifies the API server's VIP.
type ControlPlane struct {
	// Namespace is the operator's own.
	Namespace string
	// Address is that of the flag --control-plane, or the zero Addr.
	Address netip.Addr
}

// Name returns the name of the API server's VirtualServer.
func (c ControlPlane) Name() types.NamespacedName {
	return types.NamespacedName{Namespace: c.Namespace, Name: v1alpha1.ControlPlaneName}
}

// Is reports whether an object is the API server's VirtualServer.
func (c ControlPlane) Is(vs *v1alpha1.VirtualServer) bool {
	return vs.Name == v1alpha1.ControlPlaneName && vs.Namespace == c.Namespace && parsed.IsControlPlane(&vs.Spec)
}

// IsInUse reports whether an object is the API server's VirtualServer, and clients may depend on the directors for it.
func (c ControlPlane) IsInUse(vs *v1alpha1.VirtualServer) bool {
	accepted := AcceptanceOf(vs).status == metav1.ConditionTrue
	return c.Is(vs) && accepted && vs.Annotations[v1alpha1.AnnotationAllowUninstall] != "true"
}

// Addresses returns the addresses of the API server's VirtualServer, if it is among servers.
func (c ControlPlane) Addresses(servers []v1alpha1.VirtualServer) []netip.Addr {
	for i := range servers {
		if c.Is(&servers[i]) {
			return parsed.Addresses(&servers[i])
		}
	}
	return nil
}

func (a *Admitter) isControlPlane(vs *parsed.VirtualServer) bool {
	return vs.Name == a.in.ControlPlane.Name() && checksAPIServer(vs)
}

func (a *Admitter) isControlPlaneAddress(addr netip.Addr) bool {
	return addr == a.in.ControlPlane.Address || slices.Contains(a.controlPlane, addr)
}

// checkControlPlaneAddress keeps Services and tenants off the API server's address. A namespace that may use the
// operator's credentials is not a tenant.
func (a *Admitter) checkControlPlaneAddress(addr netip.Addr, vs *parsed.VirtualServer) *Denial {
	if !a.isControlPlaneAddress(addr) {
		return nil
	}
	trusted := slices.ContainsFunc(a.allowance(vs.Name.Namespace).nodes, func(grant *v1alpha1.NodeGrant) bool {
		return grant.APIServerCheck == v1alpha1.PermissionAllowed
	})
	if vs.Holder.Name == "" && (trusted || vs.Name.Namespace == a.in.ControlPlane.Namespace) {
		return nil
	}
	return Deny(v1alpha1.ReasonAddressReserved, "%s is the API server's VIP; choose another address", addr)
}
