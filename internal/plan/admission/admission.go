// Package admission decides which VirtualServers are accepted, and which addresses they may send to.
// Start with Admitter.Admit.
//
// An invalid VirtualServer never affects another one: any problem rejects it as a whole, and it
// then reserves nothing. A VIP belongs to the namespace of its oldest accepted VirtualServer, and a
// port to the oldest that uses it, so creating an object cannot take over existing traffic.
package admission

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Input is the cluster state that admission depends on. See plan.Snapshot for the fields.
type Input struct {
	VirtualServers      []v1alpha1.VirtualServer
	Pool                *v1alpha1.DirectorPool
	NamespaceLabels     map[string]map[string]string
	Reserved, Directors map[netip.Addr]string
	AddressClaims       map[netip.Addr]*v1alpha1.AddressClaimSpec
	ControlPlane        ControlPlane
	Transferable        map[netip.Addr][]string
}

// Pod describes where a pod runs.
type Pod struct {
	Name, Node  string
	HostNetwork bool
}

// Denial explains why a VirtualServer is rejected or a real server is excluded. Reason is a
// constant of v1alpha1, and Message is shown in the status.
type Denial struct {
	Reason, Message string
}

// Deny returns a Denial with a formatted message.
func Deny(reason, format string, args ...any) *Denial {
	return &Denial{reason, fmt.Sprintf(format, args...)}
}

// Admitter accepts or rejects VirtualServers. Call Admit in the order of OldestFirst: each
// accepted VirtualServer reserves its addresses and ports against later ones.
type Admitter struct {
	in            Input
	allowed       map[string]allowance
	directorNodes map[string]struct{}
	incumbents    incumbents
	// controlPlane are the addresses of the API server's VirtualServer.
	controlPlane []netip.Addr
	// owners holds the oldest accepted VirtualServer of each VIP, and ports those that use it.
	owners map[netip.Addr]*parsed.VirtualServer
	ports  map[netip.Addr][]*parsed.VirtualServer
}

// New returns an Admitter that has accepted nothing yet.
func New(in Input) *Admitter {
	a := &Admitter{
		in:            in,
		controlPlane:  in.ControlPlane.Addresses(in.VirtualServers),
		allowed:       map[string]allowance{},
		directorNodes: map[string]struct{}{},
		owners:        map[netip.Addr]*parsed.VirtualServer{},
		ports:         map[netip.Addr][]*parsed.VirtualServer{},
	}
	if len(in.VirtualServers) > 1 {
		a.incumbents = incumbentsOf(in.VirtualServers)
	}
	for _, director := range in.Directors {
		a.directorNodes[director] = struct{}{}
	}
	return a
}

// Admit returns the parsed VirtualServer and reserves its addresses and ports, or returns why it is
// rejected.
func (a *Admitter) Admit(obj *v1alpha1.VirtualServer) (*parsed.VirtualServer, *Denial) {
	if a.in.Pool == nil {
		return nil, Deny(v1alpha1.ReasonNoDirectorPool, "DirectorPool %q does not exist; create it, or correct spec.directorPoolName",
			cmp.Or(obj.Spec.DirectorPoolName, "default"))
	}
	vs, err := parsed.Parse(obj)
	if err != nil {
		return nil, Deny(v1alpha1.ReasonInvalid, "%v", err)
	}
	if denial := cmp.Or(a.checkAddresses(&vs), checkSize(&vs)); denial != nil {
		return nil, denial
	}
	if field := needsGuard(&vs); field != "" && !a.guarded() {
		return nil, Deny(v1alpha1.ReasonGuardDisabled,
			"spec.%s requires the guard, which DirectorPool %q disables; enable the guard or remove %[1]s", field, a.in.Pool.Name)
	}
	if denial := cmp.Or(a.checkHosts(&vs), a.checkNodePorts(&vs)); denial != nil {
		return nil, denial
	}
	if denial := a.checkConflicts(&vs, obj); denial != nil {
		return nil, denial
	}
	a.reserve(&vs)
	return &vs, nil
}

func (a *Admitter) guarded() bool { return a.in.Pool.Spec.Guard != v1alpha1.GuardDisabled }

// needsGuard names a setting that requires the guard, or returns "".
func needsGuard(vs *parsed.VirtualServer) string {
	switch {
	case len(vs.SourceRanges) > 0:
		return "sourceRanges"
	case len(vs.DeniedSources) > 0:
		return "deniedSources"
	case vs.Policy.ConnectionsPerSecond > 0:
		return "connectionLimit"
	case vs.Method == v1alpha1.ForwardingMethodNAT:
		return "forwardingMethod NAT"
	case vs.HasRanges():
		return "ports[].endPort"
	case vs.Selection.Nodes != nil:
		return "nodeSelector"
	case vs.HasFixedPorts() && vs.Policy.Floating != nil:
		return "floating"
	case vs.HasFixedPorts():
		return "persistence.scope"
	}
	return ""
}

// checkHosts validates every host address in the spec. Disabled real servers are included, so that
// enabling one later cannot get the VirtualServer rejected.
func (a *Admitter) checkHosts(vs *parsed.VirtualServer) *Denial {
	for _, server := range vs.RealServers {
		if denial := a.CheckRealServer("real server", server.Addr, vs); denial != nil {
			return denial
		}
	}
	for _, check := range vs.Checks {
		if check.Endpoint.IsValid() {
			if denial := a.CheckRealServer("health check endpoint", check.Endpoint, vs); denial != nil {
				return denial
			}
		}
	}
	if vs.Policy.Sorry.IsValid() {
		return a.CheckRealServer("sorry server", vs.Policy.Sorry, vs)
	}
	return nil
}

// checkAddresses rejects a VIP that the namespace may not use. AddressNotAllowed takes precedence
// over AddressReserved, so that a tenant learns nothing about addresses outside its ranges.
func (a *Admitter) checkAddresses(vs *parsed.VirtualServer) *Denial {
	allowed := a.allowance(vs.Name.Namespace)
	for _, addr := range vs.Addresses {
		var denial *Denial
		// If an edit of the pool could take the API server's VIP away, it would lock the workers out of the cluster.
		// That VirtualServer therefore needs no entry in the allow list.
		if vs.Holder.Name != "" {
			denial = a.checkHolder(addr, vs, allowed)
		} else if !allowed.addresses.Contains(addr) && !a.isControlPlane(vs) {
			denial = Deny(v1alpha1.ReasonAddressNotAllowed,
				"DirectorPool %q does not allow %s in namespace %s; use an allowed address, or add this one to the pool's spec.allow",
				a.in.Pool.Name, addr, vs.Name.Namespace)
		}
		// The API server's VIP may still be on a node, where the previous load balancer has put it, and a dead node's
		// report lists it forever. That must not block the VIP, so it is accepted, and probes decide whether a node
		// still has it.
		if _, transferable := a.in.Transferable[addr]; !transferable {
			denial = cmp.Or(denial, a.checkReserved(addr))
		}
		denial = cmp.Or(denial, a.checkControlPlaneAddress(addr, vs))
		if denial != nil {
			return denial
		}
	}
	return nil
}

// checkReserved rejects a VIP that belongs to the cluster's infrastructure.
func (a *Admitter) checkReserved(addr netip.Addr) *Denial {
	if description, reserved := a.in.Reserved[addr]; reserved {
		remedy := "choose another address"
		if strings.HasPrefix(description, "an address of node ") {
			remedy += ", or remove it from that node if it is a leftover VIP"
		}
		return Deny(v1alpha1.ReasonAddressReserved, "%s is %s; %s", addr, description, remedy)
	}
	if slices.Contains(parsed.Gateways(a.in.Pool), addr) {
		return Deny(v1alpha1.ReasonAddressReserved, "%s is a gateway of DirectorPool %q; choose another address", addr, a.in.Pool.Name)
	}
	if director, reserved := a.in.Directors[addr]; reserved {
		return Deny(v1alpha1.ReasonAddressReserved, "%s is the address of director %s; choose another address", addr, director)
	}
	return nil
}

// CheckRealServer returns why directors may not send to a user-supplied address, or nil. role names
// the address in the message, for example "sorry server".
func (a *Admitter) CheckRealServer(role string, addr netip.Addr, vs *parsed.VirtualServer) *Denial {
	if !IsUnicast(addr) {
		return Deny(v1alpha1.ReasonRealServerNotAllowed, "%s %s is not a global unicast address", role, addr)
	}
	if !a.allowance(vs.Name.Namespace).realServers.Contains(addr) {
		return Deny(v1alpha1.ReasonRealServerNotAllowed,
			"DirectorPool %q does not allow %s %s in namespace %s; add it to realServers in the pool's spec.allow",
			a.in.Pool.Name, role, addr, vs.Name.Namespace)
	}
	if director, found := a.in.Directors[addr]; found {
		if denial := a.checkDirector(director, fmt.Sprintf("%s %s is", role, addr)); denial != nil {
			return denial
		}
	}
	if owner := a.ownerOf(addr, vs); owner != "" {
		return Deny(v1alpha1.ReasonRealServerNotAllowed, "%s %s is a VIP of %s", role, addr, owner)
	}
	return nil
}

// CheckPod returns why directors may not send to an address of a pod, or nil. The pool's allow list
// does not apply, because the pod is in the VirtualServer's own namespace.
func (a *Admitter) CheckPod(addr netip.Addr, pod Pod, vs *parsed.VirtualServer, method forwarding.Method) *Denial {
	if vs.HostMethod.HostsOnly {
		return Deny(v1alpha1.ReasonPodNotUsable, "forwarding method %s is for hosts; use forwardingMethod Node to reach pod %s", vs.Method, pod.Name)
	}
	if !IsUnicast(addr) {
		return Deny(v1alpha1.ReasonPodNotUsable, "pod address %s is not a global unicast address", addr)
	}
	if director := a.DirectorOf(addr, pod); director != "" && !method.ViaNode {
		if denial := a.checkDirector(director, fmt.Sprintf("pod %s uses the address of", pod.Name)); denial != nil {
			return denial
		}
		if _, known := a.in.Directors[addr]; !known {
			return Deny(v1alpha1.ReasonRealServerIsDirector,
				"pod %s uses the host network of director %s, but %s is not the director's address on the announcement interface", pod.Name, director, addr)
		}
	}
	if owner := a.ownerOf(addr, vs); owner != "" {
		return Deny(v1alpha1.ReasonPodNotUsable, "pod address %s is a VIP of %s", addr, owner)
	}
	return nil
}

// checkDirector rejects a director as a real server unless the guard is enabled. Both directors
// schedule new connections, and only the guard recognizes those that are already scheduled.
// subject starts the message.
func (a *Admitter) checkDirector(director, subject string) *Denial {
	if a.guarded() {
		return nil
	}
	return Deny(v1alpha1.ReasonRealServerIsDirector,
		"%s director %s; a director can be a real server only if its DirectorPool enables the guard", subject, director)
}

// DirectorOf returns the director whose host network the pod uses, or "". It also matches by node
// name, because a director has more addresses than Input.Directors lists.
func (a *Admitter) DirectorOf(addr netip.Addr, pod Pod) string {
	if director, found := a.in.Directors[addr]; found {
		return director
	}
	if _, found := a.directorNodes[pod.Node]; found && pod.HostNetwork {
		return pod.Node
	}
	return ""
}

// ownerOf describes the VirtualServer that uses addr as a VIP, among vs and older ones. It returns
// "" if there is none.
func (a *Admitter) ownerOf(addr netip.Addr, vs *parsed.VirtualServer) string {
	if slices.Contains(vs.Addresses, addr) {
		return "this VirtualServer"
	}
	if owner, found := a.owners[addr]; found {
		return nameFor(owner, vs)
	}
	return ""
}

// nameFor names a VirtualServer in a message for reader. It hides names from other namespaces.
func nameFor(vs, reader *parsed.VirtualServer) string {
	if vs.Name.Namespace != reader.Name.Namespace {
		return "a VirtualServer in another namespace"
	}
	return vs.Name.String()
}

// IsUnicast reports whether addr is usable as a real server's address.
func IsUnicast(addr netip.Addr) bool {
	return addr.IsGlobalUnicast() && !addr.Is4In6() && addr.Zone() == ""
}

// checkConflicts rejects an address or port that a Service or another VirtualServer already uses.
func (a *Admitter) checkConflicts(vs *parsed.VirtualServer, obj *v1alpha1.VirtualServer) *Denial {
	for _, addr := range vs.Addresses {
		// A Service or a tenant may have taken the API server's address before its VirtualServer was accepted. They are
		// rejected by now, so neither their AddressClaim nor their status may keep that address from its owner.
		reserved := a.isControlPlaneAddress(addr)
		if len(a.holders(addr)) > 0 && !reserved {
			if denial := cmp.Or(a.checkHeld(addr, vs), a.checkJoinsEgress(addr, vs)); denial != nil {
				return denial
			}
			continue
		}
		if owner, taken := a.owners[addr]; taken && owner.Name.Namespace != vs.Name.Namespace {
			return Deny(v1alpha1.ReasonAddressInUse, "%s is already used by %s, an older VirtualServer in another namespace; choose another address",
				addr, owner.Name)
		}
		if denial := a.incumbents.check(addr, obj); denial != nil && !reserved {
			return denial
		}
	}
	return a.checkPorts(vs)
}

func (a *Admitter) checkPorts(vs *parsed.VirtualServer) *Denial {
	for _, addr := range vs.Addresses {
		for _, other := range a.ports[addr] {
			if p, found := firstOverlap(vs.Ports, other.Ports); found {
				return Deny(v1alpha1.ReasonConflict, "%s/%s is already used by %s, which is older; choose another address or port",
					netip.AddrPortFrom(addr, p.Number), p.Protocol, nameFor(other, vs))
			}
		}
	}
	return nil
}

// firstOverlap merges two sorted lists, and returns the first port that begins inside another.
func firstOverlap(a, b []parsed.Port) (parsed.Port, bool) {
	last := map[netstate.Protocol]uint16{}
	for len(a)+len(b) > 0 {
		if len(a) == 0 || len(b) > 0 && b[0].Number < a[0].Number {
			a, b = b, a
		}
		if a[0].Number <= last[a[0].Protocol] {
			return a[0], true
		}
		last[a[0].Protocol], a = a[0].Range().Last, a[1:]
	}
	return parsed.Port{}, false
}

func (a *Admitter) reserve(vs *parsed.VirtualServer) {
	for _, addr := range vs.Addresses {
		if _, taken := a.owners[addr]; !taken {
			a.owners[addr] = vs
		}
		a.ports[addr] = append(a.ports[addr], vs)
	}
}

// checkSize rejects a VirtualServer that has no room for its listed real servers, or for one pod.
func checkSize(vs *parsed.VirtualServer) *Denial {
	if limit := vs.MaxServers(); max(len(vs.RealServers), 1) > limit {
		return Deny(v1alpha1.ReasonTooLarge,
			"with %d addresses, %d ports and its health checks, the VirtualServer is limited to %d real servers; split it",
			len(vs.Addresses), len(vs.Ports), limit)
	}
	return nil
}

// allowance holds the addresses that a DirectorPool allows in one namespace.
type allowance struct {
	addresses, realServers iprange.Ranges
	nodes                  []*v1alpha1.NodeGrant
}

// allowance returns the union of the pool's allow rules that select the namespace. As with RBAC,
// rules are additive: a VIP and its real servers may come from different rules.
func (a *Admitter) allowance(namespace string) allowance {
	if known, ok := a.allowed[namespace]; ok {
		return known
	}
	var sum allowance
	for i := range a.in.Pool.Spec.Allow {
		rule := &a.in.Pool.Spec.Allow[i]
		if !a.selects(&rule.NamespaceSelector, namespace) {
			continue
		}
		sum.addresses = append(sum.addresses, iprange.ParseAll(rule.Addresses)...)
		sum.realServers = append(sum.realServers, iprange.ParseAll(rule.RealServers)...)
		if rule.Nodes != nil {
			sum.nodes = append(sum.nodes, rule.Nodes)
		}
	}
	a.allowed[namespace] = sum
	return sum
}

// selects reports whether the selector matches the namespace. A namespace with unknown labels
// matches only the empty selector; otherwise DoesNotExist would match it by mistake.
func (a *Admitter) selects(selector *metav1.LabelSelector, namespace string) bool {
	matcher, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		return false
	}
	known, ok := a.in.NamespaceLabels[namespace]
	return matcher.Empty() || ok && matcher.Matches(labels.Set(known))
}

// OldestFirst returns the VirtualServers in admission order, without those that are being deleted.
// Namespace and name break ties, since creation timestamps have a resolution of one second.
func OldestFirst(all []v1alpha1.VirtualServer) []*v1alpha1.VirtualServer {
	ordered := make([]*v1alpha1.VirtualServer, 0, len(all))
	for i := range all {
		if all[i].DeletionTimestamp == nil {
			ordered = append(ordered, &all[i])
		}
	}
	slices.SortStableFunc(ordered, func(a, b *v1alpha1.VirtualServer) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return ordered
}
