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
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// book returns what is known of addresses, but for the claims: the entries of DirectorPools that have
// some for Services, in the order of the pools' names and their own.
func (c *Controller) book(ctx context.Context) (ipam.Allocator, error) {
	var pools v1alpha1.DirectorPoolList
	if err := c.Client.List(ctx, &pools); err != nil {
		return ipam.Allocator{}, fmt.Errorf("listing DirectorPools: %w", err)
	}
	slices.SortFunc(pools.Items, func(a, b v1alpha1.DirectorPool) int { return cmp.Compare(a.Name, b.Name) })
	nodes, on := c.Cluster.Reserved(), networks(c.Cluster.AllNetworks())
	namespaces := namespaceLabels(ctx, c.Client)
	users := &users{reader: c.Client, pools: pools.Items, namespaces: namespaces, now: c.Now()}
	book := ipam.Allocator{
		Now:          c.Now(),
		Reserved:     func(addr netip.Addr) string { return cmp.Or(nodes[addr], on.edge(addr)) },
		Users:        memoized(func(addr netip.Addr) []ipam.User { return users.of(ctx, addr) }),
		Request:      func(name types.NamespacedName) *ipam.Service { return c.planner.request(ctx, name) },
		HasNamespace: func(name string) bool { return namespaces(name) != nil },
	}
	book.Occupied = c.occupied.at(book.Now)
	for i := range pools.Items {
		for j := range pools.Items[i].Spec.Allow {
			rule := &pools.Items[i].Spec.Allow[j]
			if rule.Services == v1alpha1.ServicesAutomatic || rule.Services == v1alpha1.ServicesOnRequest {
				source := c.source(ctx, pools.Items[i].Name, rule, namespaces)
				if pools.Items[i].Spec.Interface == nil && len(on) > 0 {
					on.bound(&source, rule)
				}
				book.Sources = append(book.Sources, source)
			}
		}
	}
	return book, nil
}

// memoized remembers the results of a function. A book uses it, because a plan repeats its questions.
func memoized[K comparable, V any](compute func(K) V) func(K) V {
	known := map[K]V{}
	return func(key K) V {
		value, found := known[key]
		if !found {
			value = compute(key)
			known[key] = value
		}
		return value
	}
}

// labelsOf returns the labels of an object, or nil if it does not exist. They must not be changed.
func labelsOf(ctx context.Context, reader client.Reader, name types.NamespacedName, object client.Object) labels.Labels {
	if err := reader.Get(ctx, name, object, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	return labels.Set(object.GetLabels())
}

func namespaceLabels(ctx context.Context, reader client.Reader) func(string) labels.Labels {
	return memoized(func(name string) labels.Labels {
		return labelsOf(ctx, reader, types.NamespacedName{Name: name}, &corev1.Namespace{})
	})
}

func (c *Controller) source(ctx context.Context, pool string, rule *v1alpha1.AllowRule, namespaces func(string) labels.Labels) ipam.Source {
	inNamespace := memoized(func(name string) bool { return selects(&rule.NamespaceSelector, namespaces(name)) })
	ranges := plan.ParseRanges(rule.Addresses)
	mode := ipam.OnRequest
	if rule.Services == v1alpha1.ServicesAutomatic {
		mode = ipam.Automatic
	}
	return ipam.Source{
		Pool: pool, Name: rule.Name, Mode: mode, Contains: ranges.Contains,
		Addresses: func(family ipam.Family) iter.Seq[netip.Addr] { return inFamily(ranges, family) },
		Admits: memoized(func(service types.NamespacedName) bool {
			return inNamespace(service.Namespace) &&
				(rule.ServiceSelector == nil || selects(rule.ServiceSelector, labelsOf(ctx, c.Client, service, &corev1.Service{})))
		}),
	}
}

// inFamily yields the addresses of a family in the order of their ranges.
func inFamily(ranges plan.Ranges, family ipam.Family) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, r := range ranges {
			if ipam.FamilyOf(r.First()) != family {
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

// selects reports whether a selector matches the labels of an object. Only the empty selector matches an
// unknown object, whose labels are nil.
func selects(selector *metav1.LabelSelector, of labels.Labels) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && (parsed.Empty() || of != nil && parsed.Matches(of))
}
