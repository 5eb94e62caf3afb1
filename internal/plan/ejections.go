package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// ejects reports whether a VirtualServer uses passive failure detection.
func (s *Snapshot) ejects(vs *parsed.VirtualServer) bool {
	return s.Pool == nil || cmp.Or(vs.Policy.PassiveDetection, s.Pool.Spec.PassiveDetection) != v1alpha1.PassiveDetectionDisabled
}

// ejects reports whether a service can eject servers. The guard observes the handshakes, and the
// scheduler must choose another server for the clients of one at weight 0.
func (d Desired) ejects(key netstate.ServiceKey) bool {
	service, planned := d.State.Services[key]
	return planned && key.Protocol == netstate.TCP && len(d.State.Guard) > 0 && !d.Policy(key).NoEjection && !refusesAtZero(service)
}

// Ejects reports whether any service of the plan can eject a server.
func (d Desired) Ejects() bool {
	seen := map[netstate.ServiceKey]bool{}
	for key := range d.State.Destinations {
		if seen[key.Service] && d.ejects(key.Service) {
			return true
		}
		seen[key.Service] = true
	}
	return false
}

// Ejectable returns the servers that passive failure detection watches on a TCP port, if any. own
// lists the addresses of the director's node.
func (d Desired) Ejectable(port uint16, statusOf func(health.Probe) health.Status, own []netip.Addr) (servers ejection.Service) {
	expanded, _ := d.ExpandPods(netstate.Observation{}, func(netstate.DestinationKey) bool { return false })
	for key, destination := range expanded.State.Destinations {
		if key.Service.Port != port || destination.Weight == 0 || !d.ejects(key.Service) {
			continue
		}
		if status, _ := expanded.CombinedHealth(key, statusOf); status == health.Up {
			path := netstate.Path{To: netip.AddrPortFrom(d.Key.Addr, port), Via: d.nextHop(key, own)}
			if destination.Method == netstate.NAT {
				path = netstate.Path{To: netip.AddrPortFrom(key.Addr, key.Port), Via: cmp.Or(d.Routers[key.Addr], key.Addr)}
			}
			server := ejection.Server{Key: key, Path: path, Checks: probesOf(d.Checks[key]), Pod: d.isPod(key)}
			_, delivered := d.Delivered[key]
			isOtherHost := !server.Pod && !delivered && path.Via == key.Addr
			server.NeedsVIP = isOtherHost && destination.Method == netstate.DR
			servers = append(servers, server)
		}
	}
	return servers
}

// EjectableAt returns the services that can eject a server, among those whose packets leave IPVS
// with a destination: a port of the VIP or, with NAT, of a real server.
func (d Desired) EjectableAt(to netip.AddrPort, statusOf func(health.Probe) health.Status, own []netip.Addr) (services []ejection.Service) {
	var ports []uint16
	if to.Addr() == d.Key.Addr {
		ports = append(ports, to.Port())
	}
	for _, key := range d.Translated() {
		if key.Service.Protocol == netstate.TCP && netip.AddrPortFrom(key.Addr, key.Port) == to {
			ports = append(ports, key.Service.Port)
		}
	}
	for _, port := range ports {
		if servers := d.Ejectable(port, statusOf, own); ejection.Max(len(servers)) > 0 {
			services = append(services, servers)
		}
	}
	return services
}

// EjectableOn returns the ejections of the servers on a silent node.
//
// The node may only be paused, so this omits the services in which weight 0 moves existing clients. Persistence would
// bind them to another server, and Maglev hashing would reset the connections that this director has no entry for.
func (d Desired) EjectableOn(node ejection.Node) ejection.Set {
	set := ejection.Set{}
	add := func(key netstate.DestinationKey) {
		if !slices.Contains(node.Addresses, d.nextHop(key, nil)) && d.PodNodes[key.Addr] != node.Name {
			return
		}
		if service := d.State.Services[key.Service]; d.ejects(key.Service) && service.Persistence == 0 && !service.Ordered() {
			set[key] = ejection.Ejection{Since: node.Since, Cause: "its node does not answer", OfNode: true}
		}
	}
	for key := range d.State.Destinations {
		add(key)
	}
	for key := range d.Delivered {
		add(key)
	}
	return set
}

// addPodNode records the node of a pod that gets its packets directly, because nothing else in the plan shows that node.
func (d *Desired) addPodNode(c *candidate) {
	if c.pod == nil || c.pod.HostNetwork || c.node.IsValid() || c.method.Kernel != netstate.DR {
		return
	}
	if d.PodNodes == nil {
		d.PodNodes = map[netip.Addr]string{}
	}
	d.PodNodes[c.addr] = c.pod.Node
}

// isPod reports whether a real server is a pod. In a plan from the checkpoint, a pod with direct routing counts as a host.
func (d Desired) isPod(key netstate.DestinationKey) bool {
	if name := d.Servers[key].Pod; name != "" {
		return !IsNodeServer(name)
	}
	_, delivered := d.Delivered[key]
	return delivered
}

// nextHop returns netstate.Path.Via for a server.
func (d Desired) nextHop(key netstate.DestinationKey, own []netip.Addr) netip.Addr {
	pod, delivered := d.Delivered[key]
	switch to := cmp.Or(d.Nodes[pod.By], pod.By, key.Addr); {
	case !slices.Contains(own, to):
		return to
	case !delivered:
		return d.Key.Addr
	case to.Is4():
		return netstate.OwnPodsGateway4
	default:
		return netstate.OwnPodsGateway6
	}
}

func probesOf(checks []Check) (probes []health.Probe) {
	for _, check := range checks {
		probes = append(probes, check.Probe)
	}
	return probes
}

// eject marks the ejected servers within the limit of each service. The detector has applied that limit too, but
// other servers may have failed since then. It is therefore applied again, to the servers that are still up.
func (e *evaluation) eject(conditions map[netstate.DestinationKey]condition) {
	if len(e.health.Ejected) == 0 {
		return
	}
	serving := map[netstate.ServiceKey][]netstate.DestinationKey{}
	for key, condition := range conditions {
		if condition == up && e.desired.State.Destinations[key].Weight > 0 && e.desired.ejects(key.Service) {
			serving[key.Service] = append(serving[key.Service], key)
		}
	}
	e.later.Ejected = ejection.Set{}
	for _, servers := range serving {
		for _, key := range e.health.Ejected.Limit(servers) {
			conditions[key], e.later.Ejected[key] = ejected, e.health.Ejected[key]
		}
	}
}
