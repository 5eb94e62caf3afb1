package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// checkHost returns why NAT or a tunnel cannot reach a host, or nil.
func (r *resolver) checkHost(addr netip.Addr, method forwarding.Method) *admission.Denial {
	switch reach := r.reach(addr); {
	case r.isDirector(addr) || reach.Local:
		return admission.Deny(v1alpha1.ReasonRealServerIsDirector, "%s belongs to a director, which forwarding method %s cannot reach; use DR", addr, method.Name)
	case reach.known && reach.Link == "":
		return admission.Deny(v1alpha1.ReasonNotAdjacent, "the director has no route to %s", addr)
	case method.NeedsGateway:
		return r.checkGateway(addr)
	}
	return nil
}

// checkTranslatable excludes a port that IPVS would ignore: a persistent service with a firewall
// mark always keeps the client's port (ip_vs_sched_persist in ip_vs_core.c).
func checkTranslatable(vs *parsed.VirtualServer, service netstate.ServiceKey, port uint16) *admission.Denial {
	if vs.HostMethod.Kernel != netstate.NAT || !service.Marked || vs.Service.Persistence == 0 || port == 0 || port == service.Port {
		return nil
	}
	return admission.Deny(v1alpha1.ReasonPortNotTranslatable,
		"IPVS cannot translate port %d to %d with persistence and firewall marks, which kube-proxy's ipvs mode requires; use the same port, or the scheduler mh instead of persistence",
		service.Port, port)
}

// setHostMethod records a method other than direct routing, and the port that it gives the sorry server.
func (p *Policy) setHostMethod(vs *parsed.VirtualServer, service netstate.ServiceKey, port parsed.Port) {
	if vs.HostMethod != forwarding.Direct {
		p.HostMethod = vs.HostMethod.Kernel
	}
	if !vs.HostMethod.ChangesPorts || !p.Sorry.IsValid() {
		return
	}
	p.SorryPort = cmp.Or(vs.Policy.SorryPort, port.Target)
	if denial := checkTranslatable(vs, service, p.SorryPort); denial != nil {
		p.Sorry, p.SorryProblem = netip.Addr{}, denial.Reason+": "+denial.Message
	}
}

// addRouters records the next hops of the NAT destinations that are behind a router.
func (d *Desired) addRouters(r *resolver) {
	for _, key := range d.Translated() {
		if router := r.reach(key.Addr).Gateway; router.IsValid() {
			if d.Routers == nil {
				d.Routers = map[netip.Addr]netip.Addr{}
			}
			d.Routers[key.Addr] = router
		}
	}
}

// Translated returns the NAT destinations, including sorry servers, sorted by address.
func (d Desired) Translated() (keys []netstate.DestinationKey) {
	for key, destination := range d.State.Destinations {
		if destination.Method == netstate.NAT {
			keys = append(keys, key)
		}
	}
	for service, policy := range d.Policies {
		if policy.HostMethod == netstate.NAT && policy.Sorry.IsValid() {
			keys = append(keys, d.SorryKey(service))
		}
	}
	slices.SortFunc(keys, func(a, b netstate.DestinationKey) int {
		return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Service.Port, b.Service.Port), cmp.Compare(a.Service.Protocol, b.Service.Protocol))
	})
	return keys
}

// Translation returns what the guard must know about the plan's gateway or NAT destinations.
func (d Desired) Translation() netstate.Translation {
	if d.Gateway.IsValid() {
		return netstate.Translation{Gateways: []netip.Prefix{d.Gateway}}
	}
	return d.State.Translation(d.Translated()...)
}

// IsNode reports whether a destination represents a node and its pods, instead of a real server.
func (d Desired) IsNode(key netstate.DestinationKey, destination netstate.Destination) bool {
	return netstate.IsNodeDestination(key, destination) && d.Policy(key.Service).HostMethod != destination.Method
}
