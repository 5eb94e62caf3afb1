// Package egress plans the connections that pods open from a VIP. It is pure, like package plan.
//
// Start with Grants, from which directors and agents get the same result. AddReturns plans a director's part, and
// divides the source ports among the nodes (ranges.go). ForNode plans an agent's part, and Node.Resolve completes it
// with the addresses of the pods. See docs/dev/design-egress.md.
package egress

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

// neverTranslated are the link-local, multicast and broadcast addresses.
var neverTranslated = []v1alpha1.AddressRange{"169.254.0.0/16", "224.0.0.0/4", "255.255.255.255", "fe80::/10", "ff00::/8"}

// Grant is the egress of an accepted VirtualServer. With a Denial it has no effect, and only its Name and VirtualServer
// are valid.
type Grant struct {
	Name          types.NamespacedName
	VirtualServer *v1alpha1.VirtualServer
	Denial        *admission.Denial

	// vips has one address for each family.
	vips        []netip.Addr
	selector    labels.Selector
	podNetworks iprange.Ranges
	layout      layout
	topology    topology.Topology
	// pool and namespaceLabels are those that have allowed it.
	pool            *v1alpha1.DirectorPool
	namespaceLabels map[string]string
}

// Selector returns the selector of a VirtualServer's egress, or nil.
func Selector(spec *v1alpha1.VirtualServerSpec) *metav1.LabelSelector {
	if spec.Egress == nil {
		return nil
	}
	return cmp.Or(spec.Egress.PodSelector, spec.PodSelector)
}

// Grants returns the accepted VirtualServers of a snapshot that have egress, oldest first.
func Grants(s *plan.Snapshot) (grants []Grant) {
	if !slices.ContainsFunc(s.VirtualServers, func(vs v1alpha1.VirtualServer) bool { return vs.Spec.Egress != nil }) {
		return nil
	}
	admitter := s.Admitter()
	var accepted []*parsed.VirtualServer
	for _, obj := range admission.OldestFirst(s.VirtualServers) {
		vs, denial := admitter.Admit(obj)
		if denial != nil {
			continue
		}
		accepted = append(accepted, vs)
		if obj.Spec.Egress != nil {
			g := Grant{Name: vs.Name, VirtualServer: obj, vips: admission.EgressAddresses(obj), topology: s.Topology()}
			g.pool = s.Pool
			g.namespaceLabels = s.NamespaceLabels[obj.Namespace]
			g.Denial = cmp.Or(g.parse(s.Pool), g.checkAddresses(s.Pool, admitter), g.checkSupport(s.Pool, vs), g.checkOlder(grants))
			grants = append(grants, g)
		}
	}
	for i := range grants {
		grants[i].layout.served = servedPorts(accepted, grants[i].vips)
	}
	return grants
}

// servedPorts returns the sorted ports that VirtualServers use on some addresses, whatever their protocol.
func servedPorts(servers []*parsed.VirtualServer, vips []netip.Addr) (served []netstate.SourcePorts) {
	for _, vs := range servers {
		if !intersect(vs.Addresses, vips) {
			continue
		}
		for _, p := range vs.Ports {
			served = append(served, netstate.SourcePorts{First: p.Number, Last: p.Range().Last})
		}
	}
	slices.SortFunc(served, byFirstPort)
	return served
}

func intersect(a, b []netip.Addr) bool {
	return slices.ContainsFunc(a, func(addr netip.Addr) bool { return slices.Contains(b, addr) })
}

// Validate returns the first mistake in the settings, apart from the selector.
func Validate(e *v1alpha1.Egress) error {
	if size := cmp.Or(e.PortsPerNode, defaultSize); size < minSize || size > allPorts {
		return fmt.Errorf("portsPerNode must be from %d to %d", minSize, allPorts)
	}
	for _, text := range slices.Concat(e.Destinations, e.Except) {
		if _, err := iprange.Parse(string(text)); err != nil {
			return err
		}
	}
	return nil
}

func (g *Grant) parse(pool *v1alpha1.DirectorPool) *admission.Denial {
	spec := &g.VirtualServer.Spec
	selector, err := metav1.LabelSelectorAsSelector(Selector(spec))
	if err = cmp.Or(err, Validate(spec.Egress)); err != nil {
		return admission.Deny(v1alpha1.ReasonInvalid, "spec.egress: %v", err)
	}
	g.selector = selector
	g.layout.size = int(cmp.Or(spec.Egress.PortsPerNode, defaultSize))
	if pool.Spec.Egress != nil {
		g.podNetworks = iprange.ParseAll(pool.Spec.Egress.PodNetworks)
	}
	return nil
}

func (g *Grant) checkAddresses(pool *v1alpha1.DirectorPool, admitter *admission.Admitter) *admission.Denial {
	for _, vip := range g.vips {
		if denial := admitter.CheckEgress(vip, g.VirtualServer); denial != nil {
			return denial
		}
		if !slices.ContainsFunc(g.podNetworks, func(r iprange.Range) bool { return r.First().Is4() == vip.Is4() }) {
			return admission.Deny(v1alpha1.ReasonEgressNotAllowed,
				"DirectorPool %q lists no pod network in the family of %s; add it to spec.egress.podNetworks", pool.Name, vip)
		}
	}
	return nil
}

func unsupported(format string, args ...any) *admission.Denial {
	return admission.Deny(v1alpha1.ReasonEgressUnsupported, format, args...)
}

func (g *Grant) checkSupport(pool *v1alpha1.DirectorPool, vs *parsed.VirtualServer) *admission.Denial {
	switch {
	case pool.Spec.Guard == v1alpha1.GuardDisabled:
		return unsupported("egress requires the guard; enable it in DirectorPool %q", pool.Name)
	case g.topology.Racks:
		return unsupported("directors cannot return replies to another rack; use a DirectorPool without bgp.rackLabel")
	case slices.ContainsFunc(g.vips, func(vip netip.Addr) bool { return parsed.Withdraws(pool.Spec.BGP, vip) }):
		return unsupported("with withdraw: WhenUnavailable, replies may reach another site or none; use a range with withdraw: Never")
	case vs.Proxied():
		return unsupported("egress does not work with forwardingMethod ClusterProxy, which Services also get with Cilium's BPF host routing")
	case vs.Method != "" && vs.Method != v1alpha1.ForwardingMethodNode:
		return unsupported("egress does not work with forwardingMethod %s; use Node", vs.Method)
	default:
		return nil
	}
}

func (g *Grant) checkOlder(older []Grant) *admission.Denial {
	for i := range older {
		if older[i].Denial == nil && intersect(older[i].vips, g.vips) {
			return admission.Deny(v1alpha1.ReasonConflict,
				"the older VirtualServer %s already has egress from this address; let it select these pods too", older[i].Name.Name)
		}
	}
	return nil
}

// EditedIn reports whether a later snapshot has an edit of the grant's pool, or of its namespace's labels.
func (g *Grant) EditedIn(s plan.Snapshot) bool {
	poolEdited := s.Pool != nil && s.Pool.Name == g.pool.Name && s.Pool.Generation != g.pool.Generation
	current := s.NamespaceLabels[g.Name.Namespace]
	relabeled := len(current) > 0 && !maps.Equal(current, g.namespaceLabels)
	return poolEdited || relabeled
}

// Selects reports whether a pod is selected, from its binding to a node until its exit.
func (g *Grant) Selects(pod plan.Pod) bool {
	return pod.Name.Namespace == g.Name.Namespace && pod.Node != "" && !pod.Finished && g.selector.Matches(labels.Set(pod.Labels))
}

func (g *Grant) selected(pods []plan.Pod) []plan.Pod {
	return slices.DeleteFunc(slices.Clone(pods), func(pod plan.Pod) bool { return !g.Selects(pod) })
}

// except returns the destinations that do not see a VIP.
func (g *Grant) except(vip netip.Addr) netstate.AddrRanges {
	spec := g.VirtualServer.Spec.Egress
	all := append(iprange.ParseAll(slices.Concat(spec.Except, neverTranslated)), g.podNetworks...)
	if len(spec.Destinations) > 0 {
		all = append(all, iprange.ParseAll(spec.Destinations).Outside(vip)...)
	}
	// The complement of the complement is sorted, merged, and of one family.
	return addrRanges(all.Outside(vip).Outside(vip))
}

func addrRanges(ranges iprange.Ranges) (converted netstate.AddrRanges) {
	for _, r := range ranges {
		converted = append(converted, netstate.AddrRange{First: r.First(), Last: r.Last()})
	}
	return converted
}

func (g *Grant) routeTo(vip netip.Addr, node topology.Node) topology.Route {
	t := g.topology
	t.VIP = vip
	return t.RouteTo(node)
}

// NeedsModule reports whether a director needs a kernel module to return the replies to a VIP. The names are those of
// a Director's status.missingModules.
func NeedsModule(vip netip.Addr, name string) bool {
	switch name {
	case "nf_tables", "nft_ct", "CONFIG_NF_CONNTRACK_ZONES", "nft_fib_inet", "nft_nat", "nft_chain_nat":
		return true
	case "nft_dup_ipv4":
		return vip.Is4()
	case "nft_dup_ipv6":
		return vip.Is6()
	default:
		return false
	}
}
