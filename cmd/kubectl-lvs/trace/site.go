package trace

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// site is the configuration of the traced port.
type site struct {
	target    telemetry.Target
	namespace string
	// directors are names of nodes. The active director is first.
	directors []string
	// networks are those of the directors' interfaces.
	networks []netip.Prefix
	// nodeAt maps the nodes' own addresses to their names.
	nodeAt  map[netip.Addr]string
	servers map[netip.Addr]server
	usesBGP bool
	// proxied and masqueraded connections leave the director with an address and a port that the trace does not know.
	proxied, masqueraded bool
	remedies             remedy.Site
}

// server is a real server, or a node that forwards to its pods.
type server struct {
	// pod and node are empty for an external host.
	pod, node string
	// method is as in telemetry.Server.
	method string
}

// describe prefers a director's list of servers, because that of the status is incomplete.
func describe(state *cluster.State, chosen *selection, ports cluster.Ports) site {
	vs := chosen.vs
	port, active := cluster.FromStatus(vs, &chosen.service)
	s := site{target: chosen.target, namespace: vs.Namespace, nodeAt: map[netip.Addr]string{}, servers: map[netip.Addr]server{}}
	for i := range state.RealServerNodes {
		s.addNode(state.RealServerNodes[i].Name, state.RealServerNodes[i].Status.Addresses)
	}
	for _, d := range state.Pool(vs.Spec.DirectorPoolName) {
		s.directors = append(s.directors, d.Name)
		s.addNode(d.Name, d.Status.Addresses)
		s.networks = append(s.networks, prefixesOf(d.Status.Addresses)...)
		for _, link := range d.Status.SecondaryInterfaces {
			s.networks = append(s.networks, prefixesOf(link.UnnumberedNetworks)...)
		}
		s.usesBGP = s.usesBGP || cluster.UsesBGP(d)
		live := ports.Find(cluster.Reporter{Component: cluster.Director, Node: d.Name}, chosen.service.Target)
		if live == nil || port.Announced {
			continue
		}
		port = *live
		if port.Announced {
			active = d.Name
		}
	}
	if i := slices.Index(s.directors, active); i > 0 {
		s.directors[0], s.directors[i] = active, s.directors[0]
	}
	s.proxied = port.Proxied
	s.remedies = remedy.Site{State: state, VirtualServer: vs}
	s.masqueraded = vs.Spec.NAT != nil && vs.Spec.NAT.ClientAddress == v1alpha1.ClientAddressMasqueraded
	for i := range port.Servers {
		s.addServer(state, &port.Servers[i])
	}
	return s
}

func prefixesOf(texts []string) (prefixes []netip.Prefix) {
	for _, text := range texts {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

func (s *site) addNode(name string, addresses []string) {
	for _, prefix := range prefixesOf(addresses) {
		s.nodeAt[prefix.Addr()] = name
	}
}

func (s *site) addServer(state *cluster.State, from *telemetry.Server) {
	addr := from.Address.Addr()
	added := server{method: from.Method, node: s.nodeAt[addr]}
	if cluster.SelectedNode(from) == "" {
		added.pod = from.Pod
	}
	switch {
	case from.Kind == telemetry.Node:
		return
	case from.Via.IsValid():
		added.node = s.nodeAt[from.Via]
	case added.node == "" && from.Pod != "":
		if node := state.NodeOf(addr); node != nil {
			added.node = node.Name
		}
	}
	s.servers[addr] = added
}

// nodeOf returns the node that has an address or hosts its pod, or "".
func (s *site) nodeOf(addr netip.Addr) string {
	if node := s.nodeAt[addr]; node != "" {
		return node
	}
	return s.servers[addr].node
}

// nameOf returns text such as "pod web-1 (10.244.1.5)".
func (s *site) nameOf(addr netip.Addr) string {
	switch {
	case !addr.IsValid():
		return "the server"
	case s.nodeAt[addr] != "":
		return s.nodeAt[addr]
	case s.servers[addr].pod != "":
		return "pod " + s.servers[addr].pod + " (" + addr.String() + ")"
	default:
		return addr.String()
	}
}

// sharesNetwork reports whether a director has a network with both addresses.
func (s *site) sharesNetwork(a, b netip.Addr) bool {
	return slices.ContainsFunc(s.networks, func(network netip.Prefix) bool { return network.Contains(a) && network.Contains(b) })
}

// routesToPods reports whether all servers of a node get translated packets through one of its interfaces. That excludes
// the host network, and pods on the VIP's network, for which the node may change the client's address.
func (s *site) routesToPods(node string) bool {
	for addr, server := range s.servers {
		isRouted := server.method == string(v1alpha1.ForwardingMethodNode) && s.nodeAt[addr] == "" && !s.sharesNetwork(addr, s.target.VIP)
		if server.node == node && !isRouted {
			return false
		}
	}
	return true
}

// hidesForwarding reports whether a director can serve a client without sending a packet that the trace recognizes.
func (s *site) hidesForwarding(director string, client netip.Addr) bool {
	for addr, server := range s.servers {
		isLocal := s.nodeAt[addr] == director && server.method != string(v1alpha1.ForwardingMethodNode)
		isHairpin := server.method == netstate.NAT.String() && s.sharesNetwork(addr, client)
		if isLocal || isHairpin {
			return true
		}
	}
	return s.proxied || s.masqueraded
}
