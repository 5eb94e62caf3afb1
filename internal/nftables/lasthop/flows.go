package lasthop

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Rules see only the first packet of a flow. Conntrack then keeps the flow on its path for as long as the client
// sends, and a UDP client with a fixed source port (syslog, RADIUS) never starts a new one. So, like kube-proxy, the
// agent deletes each UDP entry that today's rules would not create. Other connections cannot move, and are deleted
// only to end them.

// desiredFlows is the desired state of conntrack.
type desiredFlows struct {
	// Both maps have a key for each single port, and for the first port of each range.
	udp   map[netstate.ServiceKey]udpTargets
	ended map[netstate.ServiceKey][]netip.Addr
	// inherited are the VIPs of an earlier process's table, whose services may no longer exist.
	inherited map[netip.Addr]bool
	ranges    rangeIndex
	// sources are the current and former VIPs of egress.
	sources map[netip.Addr]bool
	egress  netstate.Egress
}

// udpTargets are the backends to which the rules translate the flows of one service.
type udpTargets struct {
	// pods has port 0 if flows keep their port. Without pods, flows stay untranslated.
	pods []netip.AddrPort
	// open means that other programs' rules may choose a pod, as for a NodePort.
	open bool
}

// desiredFlowsOf ignores failed pods that are not in used: every new pod starts out unready, and a dump of conntrack takes
// seconds on a busy node.
func desiredFlowsOf(hop netstate.LastHop, used map[netip.Addr]bool) desiredFlows {
	d := desiredFlows{udp: map[netstate.ServiceKey]udpTargets{}, ended: map[netstate.ServiceKey][]netip.Addr{}, ranges: indexRanges(hop.Ports)}
	d.egress = netstate.Egress{Sources: hop.Egress.Sources, Pods: hop.Egress.Pods, Internal: hop.Egress.Internal}
	for service := range hop.Delivered {
		backends := hop.Services[service]
		ended := slices.DeleteFunc(slices.Clone(backends.Failed), func(pod netip.Addr) bool { return !used[pod] })
		ended = append(ended, hop.Vacated[service]...)
		for _, ports := range hop.Ports.Of(service) {
			key := netstate.ServiceKey{Key: service.Key, Protocol: ports.Protocol, Port: ports.First}
			if ports.Protocol == netstate.UDP {
				d.udp[key] = udpTargetsOf(backends)
			}
			if len(ended) > 0 {
				d.ended[key] = ended
			}
		}
	}
	return d
}

func udpTargetsOf(backends netstate.Backends) udpTargets {
	targets := udpTargets{open: backends.Node && !backends.Diverted}
	for _, pod := range backends.Preferred() {
		targets.pods = append(targets.pods, netip.AddrPortFrom(pod.Addr, pod.Port))
	}
	return targets
}

func (d desiredFlows) empty() bool {
	return len(d.udp)+len(d.ended)+len(d.inherited)+len(d.sources) == 0
}

// hasWrongSource reports whether a flow has a VIP or a port that its pod no longer has. A UDP flow must also get the VIP
// that its pod has gained.
func (d desiredFlows) hasWrongSource(f flow) bool {
	pod := f.origin.Key.Addr
	vip, selected := d.egress.Pods[pod]
	fromVIP := d.sources[f.source.Addr()] && f.source.Addr() != pod
	ports := d.egress.Sources[vip].Ports
	switch {
	case !selected:
		return fromVIP
	case f.origin.Protocol == netstate.UDP && d.egress.Applies(vip, f.replier):
		ports = d.egress.Sources[vip].UDPPorts(f.origin.Port)
	case f.origin.Protocol == netstate.UDP, !fromVIP:
		return fromVIP
	}
	return f.source.Addr() != vip || !ports.Contains(f.source.Port())
}

// isStale reports whether to delete a flow. A UDP client then moves, and a TCP client gets a reset.
func (d desiredFlows) isStale(f flow) bool {
	if d.hasWrongSource(f) {
		return true
	}
	if len(d.udp[d.ranges.normalize(flow{service: f.origin}).service].pods) > 0 {
		// A late reply has created this entry. The client's packets would count as its replies, and pass no rule.
		return true
	}
	f = d.ranges.normalize(f)
	translated := f.replier != f.service.Key.Addr
	targets, isUDPService := d.udp[f.service]
	switch {
	case !translated:
		return len(targets.pods) > 0
	case isUDPService && !targets.open:
		return !slices.Contains(targets.pods, netip.AddrPortFrom(f.replier, f.replierPort)) &&
			!slices.Contains(targets.pods, netip.AddrPortFrom(f.replier, 0))
	case !isUDPService && f.service.Protocol == netstate.UDP:
		return d.inherited[f.service.Key.Addr]
	default:
		return slices.Contains(d.ended[f.service], f.replier)
	}
}
