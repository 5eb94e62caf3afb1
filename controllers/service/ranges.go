package service

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// allocator returns an Allocator without Claims. Its sources are the Service ranges of all
// DirectorPools, ordered by pool name and then as listed.
func (c *Controller) allocator(ctx context.Context) (ipam.Allocator, error) {
	var pools v1alpha1.DirectorPoolList
	if err := c.Client.List(ctx, &pools); err != nil {
		return ipam.Allocator{}, fmt.Errorf("listing DirectorPools: %w", err)
	}
	slices.SortFunc(pools.Items, func(a, b v1alpha1.DirectorPool) int { return cmp.Compare(a.Name, b.Name) })
	nodes, nets := c.Nodes.Reserved(), networks(c.Nodes.AllNetworks())
	infrastructure := map[netip.Addr]string{c.ControlPlane: "the API server's VIP"}
	for i := range pools.Items {
		for _, addr := range parsed.Gateways(&pools.Items[i]) {
			infrastructure[addr] = "a gateway of DirectorPool " + pools.Items[i].Name
		}
	}
	namespaces := namespaceLabels(ctx, c.Client)
	users := &users{reader: c.Client, pools: pools.Items, namespaces: namespaces, now: c.Now()}
	listed := sync.OnceValue(func() map[netip.Addr]bool { return nodeStatusAddresses(ctx, c.Client) })
	allocator := ipam.Allocator{
		Now: c.Now(), FollowRanges: c.FollowRanges,
		Reserved: func(addr netip.Addr) string {
			return cmp.Or(nodes[addr], infrastructure[addr], nets.describeSpecial(addr))
		},
		InNodeStatus: func(addr netip.Addr) bool { return listed()[addr] },
		Users:        memoized(func(addr netip.Addr) []ipam.User { return users.lookup(ctx, addr) }),
		Request:      func(name types.NamespacedName) *ipam.Service { return c.planner.request(ctx, name) },
		HasNamespace: func(name string) bool { return namespaces(name) != nil },
	}
	allocator.Occupied = c.occupied.at(allocator.Now)
	reservations := onRequestRanges(pools.Items)
	for i := range pools.Items {
		for j := range pools.Items[i].Spec.Allow {
			rule := &pools.Items[i].Spec.Allow[j]
			if forServices(rule) {
				source := c.source(ctx, pools.Items[i].Name, rule, namespaces)
				assignable := withhold(&source, iprange.ParseAll(rule.Addresses), reservations)
				if pools.Items[i].Spec.Interface == nil && pools.Items[i].Spec.BGP == nil && len(nets) > 0 {
					nets.restrict(&source, assignable)
				}
				allocator.Sources = append(allocator.Sources, source)
			}
		}
	}
	return allocator, nil
}

// nodeStatusAddresses returns the addresses in the statuses of all Nodes. It returns none if the Nodes
// cannot be read, so that Services keep their existing addresses.
func nodeStatusAddresses(ctx context.Context, reader client.Reader) map[netip.Addr]bool {
	var nodes corev1.NodeList
	if err := reader.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	listed := map[netip.Addr]bool{}
	for i := range nodes.Items {
		for _, address := range nodes.Items[i].Status.Addresses {
			for _, addr := range parseList(address.Address) {
				listed[addr] = true
			}
		}
	}
	return listed
}

func forServices(rule *v1alpha1.AllowRule) bool {
	return rule.Services == v1alpha1.ServicesAutomatic || rule.Services == v1alpha1.ServicesOnRequest
}

// memoized caches the results of a function. A plan repeats the same lookups many times.
func memoized[K comparable, V any](compute func(K) V) func(K) V {
	cached := map[K]V{}
	return func(key K) V {
		value, found := cached[key]
		if !found {
			value = compute(key)
			cached[key] = value
		}
		return value
	}
}

// labelsOf returns the labels of an object, or nil if it does not exist. They must not be modified.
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

// source returns the Source of an entry, which withhold must complete.
func (c *Controller) source(ctx context.Context, pool string, rule *v1alpha1.AllowRule, namespaces func(string) labels.Labels) ipam.Source {
	inNamespace := memoized(func(name string) bool { return selects(&rule.NamespaceSelector, namespaces(name)) })
	ranges := iprange.ParseAll(rule.Addresses)
	mode := ipam.OnRequest
	if rule.Services == v1alpha1.ServicesAutomatic {
		mode = ipam.Automatic
	}
	return ipam.Source{
		Pool: pool, Name: rule.Name, Mode: mode, Contains: ranges.Contains, Invalid: len(ranges) < len(rule.Addresses),
		Admits: memoized(func(service types.NamespacedName) bool {
			return inNamespace(service.Namespace) &&
				(rule.ServiceSelector == nil || selects(rule.ServiceSelector, labelsOf(ctx, c.Client, service, &corev1.Service{})))
		}),
	}
}

// inFamily yields the addresses of a family in the order of their ranges.
func inFamily(ranges iprange.Ranges, family ipam.Family) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, r := range ranges {
			if ipam.FamilyOf(r.First()) != family {
				continue // An IPv6 range is too large to filter address by address.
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
func selects(selector *metav1.LabelSelector, set labels.Labels) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && (parsed.Empty() || set != nil && parsed.Matches(set))
}
