package service

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// generatedFor returns the address of a VirtualServer that has the label and the name that the manager
// gives its own. Tenants can forge both, which gains them nothing: such an object reserves no address, and
// the manager withdraws it from a Service that does not hold the address's AddressClaim.
func generatedFor(vs *v1alpha1.VirtualServer) (netip.Addr, bool) {
	service := vs.Labels[v1alpha1.LabelService]
	if service == "" || len(vs.Spec.Addresses) != 1 {
		return netip.Addr{}, false
	}
	addr, err := netip.ParseAddr(string(vs.Spec.Addresses[0]))
	return addr, err == nil && vs.Name == serverName(service, addr)
}

// users finds the user-created VirtualServers that are entitled to an address.
type users struct {
	reader     client.Reader
	pools      []v1alpha1.DirectorPool
	namespaces func(string) labels.Labels
	now        time.Time
}

// lookup returns the newest entitled VirtualServer of each namespace that has one for an address.
func (u *users) lookup(ctx context.Context, addr netip.Addr) []ipam.User {
	var servers v1alpha1.VirtualServerList
	if err := u.reader.List(ctx, &servers, client.MatchingFields{addressIndex: addr.String()}, client.UnsafeDisableDeepCopy); err != nil {
		return []ipam.User{{Created: u.now}} // The address may be in use.
	}
	var found []ipam.User
	for i := range servers.Items {
		if vs := &servers.Items[i]; vs.DeletionTimestamp == nil && u.allowed(vs, addr) && !u.rejected(vs) {
			found = append(found, ipam.User{Name: client.ObjectKeyFromObject(vs), Created: vs.CreationTimestamp.Time})
		}
	}
	slices.SortFunc(found, func(a, b ipam.User) int {
		return cmp.Or(cmp.Compare(a.Name.Namespace, b.Name.Namespace), b.Created.Compare(a.Created), cmp.Compare(a.Name.Name, b.Name.Name))
	})
	return slices.CompactFunc(found, func(a, b ipam.User) bool { return a.Name.Namespace == b.Name.Namespace })
}

// allowed reports whether the DirectorPool of a VirtualServer allows an address to its namespace.
func (u *users) allowed(vs *v1alpha1.VirtualServer, addr netip.Addr) bool {
	i := slices.IndexFunc(u.pools, func(pool v1alpha1.DirectorPool) bool { return pool.Name == cmp.Or(vs.Spec.DirectorPoolName, "default") })
	return i >= 0 && slices.ContainsFunc(u.pools[i].Spec.Allow, func(rule v1alpha1.AllowRule) bool {
		return iprange.ParseAll(rule.Addresses).Contains(addr) && selects(&rule.NamespaceSelector, u.namespaces(vs.Namespace))
	})
}

// rejected reports whether directors reject a VirtualServer because of its spec. An edited VirtualServer
// has a grace period, so that a typing error does not cost it its address.
func (u *users) rejected(vs *v1alpha1.VirtualServer) bool {
	accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted)
	if accepted == nil || accepted.Status != metav1.ConditionFalse || accepted.ObservedGeneration != vs.Generation {
		return false
	}
	bySpec := []string{v1alpha1.ReasonAddressNotAllowed, v1alpha1.ReasonRealServerNotAllowed, v1alpha1.ReasonInvalid}
	return slices.Contains(bySpec, accepted.Reason) && (vs.Generation <= 1 || u.now.Sub(accepted.LastTransitionTime.Time) >= ipam.GracePeriod)
}
