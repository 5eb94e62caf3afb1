package reversepath

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// flowKind describes traffic in a message.
type flowKind string

const (
	// toOwnPods and egressReplies arrive on netstate.OwnPodsEnd, to which no route leads.
	toOwnPods     flowKind = "IPv6 connections to that node's pods"
	egressReplies flowKind = "the replies to the IPv6 connections that its pods open from a VIP"
	// fromOwnPods and localClients have the VIP as their source, which is a local address.
	fromOwnPods  flowKind = "the IPv6 replies of that node's pods"
	localClients flowKind = "the replies from IPv6 VIPs to clients on that node"
)

// flow is traffic that arrives on a director by another interface than the route to its source uses.
type flow struct {
	kind flowKind
	// service is unmarked. Egress has none.
	service netstate.ServiceKey
	packet  firewall.Packet
}

// flowSet collects the flows of one VIP.
type flowSet struct {
	desired *plan.Desired
	// own are the node's addresses.
	own   []netip.Prefix
	flows map[flow]struct{}
}

// asymmetricFlows returns the flows of a VIP, in any order. It ignores the
// health of servers, so that the result does not change with it.
func asymmetricFlows(desired *plan.Desired, placement *netstate.Placement, own []netip.Prefix) []flow {
	uplink := placement.LinkOf(desired.Key.Addr)
	s := flowSet{desired: desired, own: own, flows: map[flow]struct{}{}}
	hasOwnPod := s.addOwnPods()
	for key, destination := range desired.State.Destinations {
		if destination.Weight == 0 || destination.Method == netstate.NAT || s.isOwn(key.Addr) {
			continue
		}
		// The agent passes local clients to a local pod, whose replies have its own address until they leave.
		if !hasOwnPod[key.Service] {
			s.addReply(localClients, key.Service, uplink)
		}
		server, _ := desired.Server(key)
		isDirectPod := server.Pod != "" && !desired.IsNode(key, destination)
		if link := placement.Connected.Of(key.Addr).Link; isDirectPod && len(desired.Links) > 0 && link != placement.LinkTo(key.Addr) {
			s.addReply(fromOwnPods, key.Service, cmp.Or(link, desired.Links[0]))
		}
	}
	for _, r := range desired.Egress {
		if s.isOwn(r.Delivery) {
			s.flows[flow{kind: egressReplies, packet: firewall.Packet{
				Interface: netstate.OwnPodsEnd, SourceRoute: firewall.RouteElsewhere, VIP: r.VIP, Protocol: netstate.TCP, Tracked: true, Reply: true,
			}}] = struct{}{}
		}
	}
	return slices.Collect(maps.Keys(s.flows))
}

// isOwn reports whether an address is the node's, or its delivery address.
func (s flowSet) isOwn(addr netip.Addr) bool {
	return slices.ContainsFunc(s.own, func(own netip.Prefix) bool { return own.Addr() == addr || own.Addr() == s.desired.Nodes[addr] })
}

// addOwnPods returns the services that reach a pod of this node by the method Node.
func (s flowSet) addOwnPods() map[netstate.ServiceKey]bool {
	services := map[netstate.ServiceKey]bool{}
	for key, pod := range s.desired.Delivered {
		if pod.Destination.Weight == 0 || !s.isOwn(pod.By) {
			continue
		}
		services[key.Service] = true
		packet := packetFor(key.Service, netstate.OwnPodsEnd)
		packet.SourceRoute = firewall.RouteElsewhere
		packet.ToPod = !s.isOwn(key.Addr)
		s.flows[flow{toOwnPods, key.Service.Unmarked(), packet}] = struct{}{}
	}
	return services
}

func (s flowSet) addReply(kind flowKind, service netstate.ServiceKey, link string) {
	packet := packetFor(service, link)
	packet.Reply = true
	packet.Source = packet.VIP
	packet.SourceRoute = firewall.RouteLocal
	s.flows[flow{kind, service.Unmarked(), packet}] = struct{}{}
}

func packetFor(service netstate.ServiceKey, link string) firewall.Packet {
	return firewall.Packet{Interface: link, VIP: service.Key.Addr, Protocol: service.Protocol, Port: service.Port, Tracked: true}
}
