package service

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/claims"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// book returns what is known of addresses, but for the claims: the entries of DirectorPools that have
// some for Services, in the order of the pools' names and their own.
func (c *Controller) book(ctx context.Context) (claims.Book, error) {
	var pools v1alpha1.DirectorPoolList
	if err := c.Client.List(ctx, &pools); err != nil {
		return claims.Book{}, fmt.Errorf("listing DirectorPools: %w", err)
	}
	slices.SortFunc(pools.Items, func(a, b v1alpha1.DirectorPool) int { return cmp.Compare(a.Name, b.Name) })
	nodes, on := c.Cluster.Reserved(), networks(c.Cluster.AllNetworks())
	book := claims.Book{Now: c.Now(), Reserved: func(addr netip.Addr) string { return cmp.Or(nodes[addr], on.edge(addr), c.userOf(ctx, addr)) }}
	book.Occupied = c.occupied.at(book.Now)
	for i := range pools.Items {
		for j := range pools.Items[i].Spec.Allow {
			rule := &pools.Items[i].Spec.Allow[j]
			if rule.Services == v1alpha1.ServicesAutomatic || rule.Services == v1alpha1.ServicesOnRequest {
				source := c.source(ctx, pools.Items[i].Name, rule)
				if pools.Items[i].Spec.Interface == nil && len(on) > 0 {
					on.bound(&source, rule)
				}
				book.Sources = append(book.Sources, source)
			}
		}
	}
	return book, nil
}

// userOf says which VirtualServer that a user made has an address; "" if none does.
func (c *Controller) userOf(ctx context.Context, addr netip.Addr) string {
	var servers v1alpha1.VirtualServerList
	if err := c.Client.List(ctx, &servers, client.MatchingFields{addressIndex: addr.String()}); err != nil || len(servers.Items) == 0 {
		return ""
	}
	return "used by VirtualServer " + client.ObjectKeyFromObject(&servers.Items[0]).String()
}

func (c *Controller) source(ctx context.Context, pool string, rule *v1alpha1.AllowRule) claims.Source {
	ranges := plan.ParseRanges(rule.Addresses)
	mode := claims.OnRequest
	if rule.Services == v1alpha1.ServicesAutomatic {
		mode = claims.Automatic
	}
	return claims.Source{
		Pool: pool, Name: rule.Name, Mode: mode, Contains: ranges.Contains,
		Addresses: func(family claims.Family) iter.Seq[netip.Addr] { return inFamily(ranges, family) },
		Admits: func(service types.NamespacedName) bool {
			return c.selects(ctx, &rule.NamespaceSelector, types.NamespacedName{Name: service.Namespace}, &corev1.Namespace{}) &&
				(rule.ServiceSelector == nil || c.selects(ctx, rule.ServiceSelector, service, &corev1.Service{}))
		},
	}
}

// inFamily yields the addresses of a family in the order of their ranges.
func inFamily(ranges plan.Ranges, family claims.Family) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, r := range ranges {
			if claims.FamilyOf(r.First()) != family {
				continue // One of IPv6 has more than can be passed over.
			}
			for addr := range r.All() {
				if !yield(addr) {
					return
				}
			}
		}
	}
}

// selects says whether a selector selects the object of a name. One that is not known is selected by none
// but that which selects all.
func (c *Controller) selects(ctx context.Context, selector *metav1.LabelSelector, name types.NamespacedName, object client.Object) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil || parsed.Empty() {
		return err == nil
	}
	if err := c.Client.Get(ctx, name, object); err != nil {
		return false
	}
	return parsed.Matches(labels.Set(object.GetLabels()))
}
