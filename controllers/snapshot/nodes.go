package snapshot

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// node is what plans depend on of a Node.
type node struct {
	// internal are the addresses that the kubelet takes for the node's own, others all
	// else, such as one by which it is reached from outside.
	internal, others []netip.Addr
	// state is the annotation v1alpha1.AnnotationState, if it is set.
	state    string
	hasState bool
}

// agent is what plans depend on of a RealServerNode, but for the pods that are prepared.
type agent struct {
	// addresses are the node's own.
	addresses []netip.Addr
	// handsOn are the VirtualServers whose connections the node gives to its pods.
	handsOn map[types.NamespacedName]struct{}
	// pods are those that the agent knows for them.
	pods map[types.UID]struct{}
	// problem is why it gives them to none.
	problem string
	// serviceDNAT is plan.Node.ServiceDNAT.
	serviceDNAT bool
	// networks are those that the node has an address of.
	networks []netip.Prefix
}

// director is what plans depend on of a Director.
type director struct {
	pool string
	// addresses are those on the announcement interface, own all of the node.
	addresses, own []netip.Addr
	// segment are the networks of the first.
	segment []netip.Prefix
	// marked says that its services have to be marked.
	marked bool
	// unready is why it cannot serve, empty if it can.
	unready string
	// networks are those that the node has an address of.
	networks []netip.Prefix
}

// shared is what all plans have in common. Each part is made when a plan first needs it
// and never changed; an event that outdates it sets it to nil.
type shared struct {
	namespaces map[string]map[string]string
	states     map[string]string
	// reserved are the addresses of nodes and those of the site of node.
	reserved  map[netip.Addr]string
	node      string
	site      map[netip.Addr]string
	directors map[string]poolDirectors
	// nodes are what the agents say of their nodes.
	nodes map[string]plan.Node
	// networks are those of all nodes; nil if they are to be gathered again.
	networks []netip.Prefix
}

// poolDirectors are the names of a pool's directors by their addresses, and why those that
// cannot serve cannot.
type poolDirectors struct {
	addresses map[netip.Addr]string
	starting  map[string]string
	segment   []netip.Prefix
	marked    bool
}

// setNode returns true if the node's pods are to be in another state than before.
func (c *Cluster) setNode(object *corev1.Node, there bool, touched Keys) (moved bool) {
	before, now := c.nodes[object.Name], node{}
	if there {
		now = nodeOf(object)
	}
	c.readdress(object.Name, touched, func() { setOrDelete(c.nodes, object.Name, now, there) })
	if !slices.Equal(before.internal, now.internal) {
		c.shared.nodes = nil
		c.havingWorkloads(func(s *server) { touched.add(keysOf(s.vs)...) })
	}
	if before.state == now.state && before.hasState == now.hasState {
		return false
	}
	c.shared.states = nil
	return true
}

func setOrDelete[V any](all map[string]V, name string, value V, there bool) {
	if there {
		all[name] = value
	} else {
		delete(all, name)
	}
}

func nodeOf(object *corev1.Node) node {
	var n node
	n.state, n.hasState = object.Annotations[v1alpha1.AnnotationState]
	for _, address := range object.Status.Addresses {
		addr, err := netip.ParseAddr(address.Address)
		switch {
		case err != nil: // a name
		case address.Type == corev1.NodeInternalIP:
			n.internal = append(n.internal, addr.Unmap())
		default:
			n.others = append(n.others, addr.Unmap())
		}
	}
	return n
}

// setAgent takes up what the agent of a node says of the node's addresses.
func (c *Cluster) setAgent(object *v1alpha1.RealServerNode, there bool, touched Keys) {
	before, known := c.agents[object.Name]
	now := agent{}
	if there {
		now = agent{
			addresses: ownAddresses(object.Status.Addresses), handsOn: handsOn(object), pods: handsOnTo(object),
			problem: object.Status.HandOnProblem, networks: networksIn(object.Status.Addresses),
			serviceDNAT: slices.Contains(object.Status.Capabilities, v1alpha1.CapabilityServiceDNAT),
		}
	}
	c.readdress(object.Name, touched, func() { setOrDelete(c.agents, object.Name, now, there) })
	c.renetwork(before.networks, now.networks)
	affectsAll := !slices.Equal(before.addresses, now.addresses) || before.problem != now.problem || before.serviceDNAT != now.serviceDNAT
	if known == there && !affectsAll && maps.Equal(before.handsOn, now.handsOn) && maps.Equal(before.pods, now.pods) {
		return
	}
	c.shared.nodes = nil
	if affectsAll {
		// Other nodes may be told apart from this one by its address.
		c.havingWorkloads(func(s *server) { touched.add(keysOf(s.vs)...) })
		return
	}
	differing(before.handsOn, now.handsOn, func(name types.NamespacedName) {
		if s := c.servers[name]; s != nil {
			touched.add(keysOf(s.vs)...)
		}
	})
}

// havingWorkloads calls each with the VirtualServers that select pods or name a Service.
func (c *Cluster) havingWorkloads(each func(*server)) {
	if len(c.selecting)+len(c.byService) == 0 {
		return
	}
	for _, s := range c.servers {
		if s.vs.Spec.PodSelector != nil || len(plan.Services(&s.vs.Spec)) > 0 {
			each(s)
		}
	}
}

// handsOn reads which VirtualServers' connections a node gives to its pods.
func handsOn(object *v1alpha1.RealServerNode) map[types.NamespacedName]struct{} {
	all := make(map[types.NamespacedName]struct{}, len(object.Status.VirtualServers))
	for _, text := range object.Status.VirtualServers {
		if namespace, name, is := strings.Cut(text, "/"); is {
			all[types.NamespacedName{Namespace: namespace, Name: name}] = struct{}{}
		}
	}
	return all
}

// handsOnTo reads which pods the agent of a node knows for them.
func handsOnTo(object *v1alpha1.RealServerNode) map[types.UID]struct{} {
	all := make(map[types.UID]struct{}, len(object.Status.HandedOnPods))
	for _, uid := range object.Status.HandedOnPods {
		all[types.UID(uid)] = struct{}{}
	}
	return all
}

// handingOn returns what the agents say of their nodes. The lock is held.
func (c *Cluster) handingOn() map[string]plan.Node {
	if c.shared.nodes == nil {
		c.shared.nodes = make(map[string]plan.Node, len(c.agents))
		for name, of := range c.agents {
			c.shared.nodes[name] = plan.Node{Addresses: of.addresses, Internal: c.nodes[name].internal, HandsOn: of.handsOn, Pods: of.pods, Problem: of.problem, ServiceDNAT: of.serviceDNAT}
		}
	}
	return c.shared.nodes
}

// readdress changes what is known of a node's addresses.
func (c *Cluster) readdress(node string, touched Keys, change func()) {
	before := c.addressesOf(node)
	change()
	now := c.addressesOf(node)
	if slices.Equal(before, now) {
		return
	}
	c.shared.reserved = nil
	for pool := range c.pools {
		c.naming(pool, symmetricDifference(before, now), touched)
	}
}

// addressesOf returns, in order, the addresses of a node, which no VIP may be. Its director
// and its agent know them. The kubelet is asked only where neither tells: without --node-ip
// it takes a VIP for the node's own that the director has on the announcement interface.
func (c *Cluster) addressesOf(name string) []netip.Addr {
	node := c.nodes[name]
	own := slices.Concat(c.directors[name].own, c.agents[name].addresses)
	if len(own) == 0 {
		own = node.internal
	}
	all := slices.Concat(own, node.others)
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// ownAddresses reads what a director or an agent says of its node: addresses with the
// lengths of their prefixes.
func ownAddresses(texts []string) []netip.Addr {
	var own []netip.Addr
	for _, text := range texts {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			own = append(own, prefix.Addr().Unmap())
		}
	}
	return own
}

// networksIn reads the networks of a node from its addresses. A single address is none.
func networksIn(texts []string) []netip.Prefix {
	var networks []netip.Prefix
	for _, text := range texts {
		if prefix, err := netip.ParsePrefix(text); err == nil && !prefix.IsSingleIP() && prefix.Addr().IsGlobalUnicast() {
			networks = append(networks, prefix.Masked())
		}
	}
	return networks
}

// renetwork takes note of a node's networks.
func (c *Cluster) renetwork(before, now []netip.Prefix) {
	if !slices.Equal(before, now) {
		c.shared.networks = nil
	}
}

// AllNetworks returns, in order, the networks that nodes have an address of. The list is not to be
// changed.
func (c *Cluster) AllNetworks() []netip.Prefix {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shared.networks == nil {
		all := []netip.Prefix{}
		for _, of := range c.agents {
			all = append(all, of.networks...)
		}
		for _, of := range c.directors {
			all = append(all, of.networks...)
		}
		slices.SortFunc(all, netip.Prefix.Compare)
		c.shared.networks = slices.Compact(all)
	}
	return c.shared.networks
}

// Networks returns the networks of each node whose agent or director tells of them.
func (c *Cluster) Networks() map[string][]netip.Prefix {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make(map[string][]netip.Prefix, len(c.agents))
	add := func(node string, networks []netip.Prefix) {
		if len(networks) > 0 {
			all[node] = append(slices.Clip(all[node]), networks...)
		}
	}
	for name, of := range c.agents {
		add(name, of.networks)
	}
	for name, of := range c.directors {
		add(name, of.networks)
	}
	return all
}

// naming adds the keys that depend on whether these addresses may be VIPs of a pool.
func (c *Cluster) naming(pool string, addrs []netip.Addr, touched Keys) {
	for _, addr := range addrs {
		if key := (Key{pool, netstate.Key{Addr: addr}}); len(c.byAddress[key]) > 0 {
			c.spread([]Key{key}, touched)
		}
	}
}

// symmetricDifference returns the addresses that are in one of the lists alone.
func symmetricDifference(a, b []netip.Addr) []netip.Addr {
	var changed []netip.Addr
	for _, lists := range [][2][]netip.Addr{{a, b}, {b, a}} {
		for _, addr := range lists[0] {
			if !slices.Contains(lists[1], addr) {
				changed = append(changed, addr)
			}
		}
	}
	return changed
}

// setDirector returns the pool's name if all of its services are to be marked from now on, or
// none need be any more.
func (c *Cluster) setDirector(object *v1alpha1.Director, there bool, touched Keys) (pool string) {
	marked := func() bool { return c.directorsOf(object.Spec.DirectorPoolName).marked }
	before, known := c.directors[object.Name]
	wasMarked := marked()
	var now director
	if there {
		now = director{
			pool: object.Spec.DirectorPoolName, addresses: DirectorAddresses(object), own: ownAddresses(object.Status.Addresses),
			segment: SegmentOf(object), unready: unready(object), marked: object.Status.KubeProxyMode == v1alpha1.KubeProxyIPVS,
			networks: networksIn(object.Status.Addresses),
		}
	}
	c.readdress(object.Name, touched, func() { setOrDelete(c.directors, object.Name, now, there) })
	c.renetwork(before.networks, now.networks)
	if known == there && before.pool == now.pool && before.unready == now.unready && slices.Equal(before.addresses, now.addresses) &&
		slices.Equal(before.segment, now.segment) && before.marked == now.marked {
		return ""
	}
	c.shared.directors = nil
	c.directorChanged(before, touched)
	c.directorChanged(now, touched)
	if marked() != wasMarked {
		return object.Spec.DirectorPoolName
	}
	return ""
}

// directorChanged adds the keys that depend on a director: those of VIPs and real servers
// with its addresses, and of all whose real servers are found by workloads, since a pod may
// run in its network.
func (c *Cluster) directorChanged(of director, touched Keys) {
	c.naming(of.pool, of.addresses, touched)
	for _, addr := range of.addresses {
		for _, s := range c.byRealServer[addr] {
			if s.vs.Spec.DirectorPoolName == of.pool {
				c.spread(keysOf(s.vs), touched)
			}
		}
	}
	c.havingWorkloads(func(s *server) {
		if s.vs.Spec.DirectorPoolName == of.pool {
			touched.add(keysOf(s.vs)...)
		}
	})
}

// DirectorAddresses returns the addresses that a director tells of: those on its
// announcement interface.
func DirectorAddresses(director *v1alpha1.Director) []netip.Addr {
	var all []netip.Addr
	for _, text := range []string{director.Status.Address, director.Status.IPv6Address} {
		if addr, err := netip.ParseAddr(text); err == nil {
			all = append(all, addr.Unmap())
		}
	}
	return all
}

// SegmentOf returns the networks that a director announces on: those of its addresses on the
// announcement interface.
func SegmentOf(director *v1alpha1.Director) []netip.Prefix {
	on := DirectorAddresses(director)
	var networks []netip.Prefix
	for _, text := range director.Status.Addresses {
		if prefix, err := netip.ParsePrefix(text); err == nil && slices.Contains(on, prefix.Addr()) {
			networks = append(networks, prefix.Masked())
		}
	}
	return networks
}

// unready returns why a director says that it cannot serve, or "".
func unready(director *v1alpha1.Director) string {
	ready := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionReady)
	switch {
	case ready == nil:
		return v1alpha1.ReasonStarting
	case ready.Status == metav1.ConditionTrue:
		return ""
	default:
		return cmp.Or(ready.Reason, v1alpha1.ReasonStarting)
	}
}

// directorsOf returns the directors of a pool. The lock is held.
func (c *Cluster) directorsOf(pool string) poolDirectors {
	if known, made := c.shared.directors[pool]; made {
		return known
	}
	of := poolDirectors{addresses: map[netip.Addr]string{}, starting: map[string]string{}}
	for _, name := range slices.Sorted(maps.Keys(c.directors)) {
		d := c.directors[name]
		if d.pool != pool {
			continue
		}
		for _, addr := range d.addresses {
			of.addresses[addr] = name
		}
		if d.unready != "" {
			of.starting[name] = d.unready
		}
		of.segment = append(of.segment, d.segment...)
		of.marked = of.marked || d.marked
	}
	slices.SortFunc(of.segment, netip.Prefix.Compare)
	of.segment = slices.Compact(of.segment)
	if c.shared.directors == nil {
		c.shared.directors = map[string]poolDirectors{}
	}
	c.shared.directors[pool] = of
	return of
}

// reserved returns the addresses of every node, and those of a site, which knows its own
// node's itself. The lock is held.
func (c *Cluster) reserved(site *Site) map[netip.Addr]string {
	if c.shared.reserved != nil && c.shared.node == site.Node && maps.Equal(c.shared.site, site.Reserved) {
		return c.shared.reserved
	}
	names := map[string]struct{}{}
	addKeys(names, c.nodes)
	addKeys(names, c.directors)
	addKeys(names, c.agents)
	all := make(map[netip.Addr]string, len(site.Reserved)+len(names))
	for _, name := range slices.Sorted(maps.Keys(names)) {
		own := c.addressesOf(name)
		if name == site.Node && len(site.Reserved) > 0 {
			own = c.nodes[name].others
		}
		for _, addr := range own {
			all[addr] = "an address of node " + name
		}
	}
	for addr, what := range site.Reserved {
		if _, known := all[addr]; !known {
			all[addr] = what
		}
	}
	c.shared.reserved, c.shared.node, c.shared.site = all, site.Node, site.Reserved
	return all
}

func addKeys[V any](to map[string]struct{}, from map[string]V) {
	for name := range from {
		to[name] = struct{}{}
	}
}

// states returns the states that nodes put their pods into. The lock is held.
func (c *Cluster) states() map[string]string {
	if c.shared.states == nil {
		c.shared.states = map[string]string{}
		for name, node := range c.nodes {
			if node.hasState {
				c.shared.states[name] = node.state
			}
		}
	}
	return c.shared.states
}

// labels returns the labels of every namespace. The lock is held.
func (c *Cluster) labels() map[string]map[string]string {
	if c.shared.namespaces == nil {
		c.shared.namespaces = maps.Clone(c.namespaces)
	}
	return c.shared.namespaces
}
