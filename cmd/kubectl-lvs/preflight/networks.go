package preflight

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// Nodes have no prefix lengths in the API, so the usual ones are assumed until the directors report theirs.
const (
	assumedBitsIPv4 = 24
	assumedBitsIPv6 = 64
)

// maxRemoteNodes limits the nodes that one line names.
const maxRemoteNodes = 10

// remoteNodes lists the nodes that directors reach only through a tunnel. It omits pools with BGP, whose nodes are
// expected to be on several networks.
func (f *Facts) remoteNodes(planned iprange.Ranges) (results []Result) {
	report := func(names []string, network string) {
		if len(names) > 0 {
			results = append(results, f.remoteNodesResult(names, network))
		}
	}
	if len(f.Pools.Items) == 0 {
		names, networks := f.outsideAssumedNetworks(planned)
		report(names, strings.Join(networks, " or ")+" (assumed; check again after the installation)")
	}
	for i := range f.Pools.Items {
		if pool := &f.Pools.Items[i]; pool.Spec.BGP == nil {
			report(f.outsidePool(pool, planned), "the directors' network of DirectorPool "+pool.Name)
		}
	}
	return results
}

func (f *Facts) remoteNodesResult(names []string, network string) Result {
	result := Result{Name: "node networks", Status: OK, Message: "outside " + network + ": " + abbreviate.List(names, maxRemoteNodes)}
	if f.Components.proxiesAllServices() {
		result.Message += "; kube-proxy reaches them, except for the Services that need the directors' forwarding"
		return result
	}
	// The tunnel works on most networks, and an assumed network may be larger, so this is no evidence of a fault.
	result.Status = Advice
	result.Message += "; their pods need an IPIP tunnel and must reply from the VIP, which a VPN, NAT or an anti-spoofing filter prevents; " +
		"in that case, " + cluster.ProxyAllServices.Advice(f.Components.installer()) + ", which hides clients' addresses from the pods"
	return result
}

func (cs *Components) proxiesAllServices() bool {
	inDeployment := func(d appsv1.Deployment) bool { return cluster.ProxyAllServices.IsIn(&d.Spec.Template.Spec) }
	inPod := func(pod corev1.Pod) bool { return cluster.ProxyAllServices.IsIn(&pod.Spec) }
	return slices.ContainsFunc(cs.Deployments.Items, inDeployment) || slices.ContainsFunc(cs.Pods.Value.Items, inPod)
}

// outsidePool applies the directors' own rule to the addresses that the agents report. It also holds for a routed range.
func (f *Facts) outsidePool(pool *v1alpha1.DirectorPool, planned iprange.Ranges) []string {
	ranges := slices.Clone(planned)
	for _, rule := range pool.Spec.Allow {
		if rule.Services == v1alpha1.ServicesAutomatic || rule.Services == v1alpha1.ServicesOnRequest {
			ranges = append(ranges, iprange.ParseAll(rule.Addresses)...)
		}
	}
	networks := topologyOf(f.directorsOf(pool.Name))
	outside := map[string]bool{}
	for i := range f.RealServerNodes {
		node := &f.RealServerNodes[i]
		var addresses []netip.Addr
		for _, prefix := range parsePrefixes(node.Status.Addresses) {
			addresses = append(addresses, prefix.Addr())
		}
		for _, r := range ranges {
			networks.VIP = r.First()
			hasFamily := slices.ContainsFunc(networks.Primary, func(p netip.Prefix) bool { return p.Addr().Is4() == r.First().Is4() })
			// A node that has the range's first address would be taken for a previous owner of the VIP.
			if hasFamily && !slices.Contains(addresses, networks.VIP) && networks.NeedsTunnel(ofFamily(addresses, networks.VIP)) {
				outside[node.Name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(outside))
}

func topologyOf(directors []v1alpha1.Director) (t topology.Topology) {
	for i := range directors {
		status := &directors[i].Status
		for _, prefix := range parsePrefixes(status.Addresses) {
			if text := prefix.Addr().String(); text == status.Address || text == status.IPv6Address {
				t.Primary = append(t.Primary, prefix.Masked())
			}
		}
		for _, link := range status.SecondaryInterfaces {
			t.Secondary = append(t.Secondary, parsePrefixes(link.Addresses)...)
		}
	}
	return t
}

// outsideAssumedNetworks skips a range that no node is near, because such a range is routed or announced by BGP.
func (f *Facts) outsideAssumedNetworks(ranges iprange.Ranges) (names, networks []string) {
	nodes := f.usableNodes()
	for _, r := range ranges {
		network := assumedNetwork(r)
		var outside []string
		hasNeighbor := false
		for i := range nodes {
			addresses := ofFamily(addressesOf(&nodes[i]), r.First())
			inside := slices.ContainsFunc(addresses, network.Contains)
			hasNeighbor = hasNeighbor || inside
			outside = append(outside, when(len(addresses) > 0 && !inside, nodes[i].Name)...)
		}
		if hasNeighbor && len(outside) > 0 {
			names, networks = append(names, outside...), append(networks, network.String())
		}
	}
	slices.Sort(names)
	slices.Sort(networks)
	return slices.Compact(names), slices.Compact(networks)
}

// assumedNetwork widens the usual network until it contains the whole range.
func assumedNetwork(r iprange.Range) netip.Prefix {
	bits := assumedBitsIPv6
	if r.First().Is4() {
		bits = assumedBitsIPv4
	}
	for bits > 0 && !netip.PrefixFrom(r.First(), bits).Contains(r.Last()) {
		bits--
	}
	return netip.PrefixFrom(r.First(), bits).Masked()
}

func addressesOf(node *corev1.Node) (addresses []netip.Addr) {
	for _, address := range node.Status.Addresses {
		if addr, err := netip.ParseAddr(address.Address); err == nil {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

func ofFamily(addresses []netip.Addr, like netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(addr netip.Addr) bool { return addr.Is4() != like.Is4() })
}

func parsePrefixes(texts []string) (prefixes []netip.Prefix) {
	for _, text := range texts {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}
