package plan

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// WithReportedWeights returns the plan with the weights that real servers reported in their health
// check responses. A server at weight 0 stays at 0. Services with a netstate.Ordered scheduler keep
// their configured weights, because each director probes independently and all must build the same
// hash table. So do the servers in peer, which is Health.Peer.
func (d Desired) WithReportedWeights(answer func(health.Probe) health.Feedback, peer map[netstate.DestinationKey]health.Status) Desired {
	weights := map[netstate.DestinationKey]uint32{}
	for key, checks := range d.Checks {
		_, followed := peer[key]
		if weight, reported := reportedWeight(checks, answer); reported && !followed && !d.State.Services[key.Service].Ordered() {
			weights[key] = weight
		}
	}
	if len(weights) == 0 {
		return d
	}
	d.State.Destinations = maps.Clone(d.State.Destinations)
	d.Delivered = maps.Clone(d.Delivered)
	d.Servers = maps.Clone(d.Servers)
	for key, weight := range weights {
		scaled := min(weight*max(d.Policy(key.Service).Scale, 1), parsed.MaxWeight)
		if destination, ok := d.State.Destinations[key]; ok && destination.Weight > 0 {
			destination.Weight = scaled
			d.State.Destinations[key] = destination
		} else if pod, ok := d.Delivered[key]; ok && pod.Destination.Weight > 0 {
			pod.Destination.Weight = scaled
			d.Delivered[key] = pod
		} else {
			continue
		}
		if d.Servers != nil {
			server := d.Servers[key]
			server.State, server.Weight = cmp.Or(server.State, v1alpha1.RealServerEnabled), weight
			d.Servers[key] = server
		}
	}
	return d
}

// reportedWeight returns the lowest weight that the checks reported, if any did.
func reportedWeight(checks []Check, answer func(health.Probe) health.Feedback) (weight uint32, reported bool) {
	for _, check := range checks {
		if !check.Weighs {
			continue
		}
		if found := answer(check.Probe); found.HasWeight && (!reported || found.Weight < weight) {
			weight, reported = found.Weight, true
		}
	}
	return weight, reported
}

// resolveCheckEndpoints sets the address of each check that probes a Service instead of the real
// server. It picks the ready endpoint with the lowest address. Without one the address is 0.0.0.0,
// which is never probed.
func (r *resolver) resolveCheckEndpoints(vs *parsed.VirtualServer) {
	for i := range vs.Checks {
		if vs.Checks[i].Service == "" {
			continue
		}
		vs.Checks[i].Endpoint = netip.IPv4Unspecified()
		name := types.NamespacedName{Namespace: vs.Name.Namespace, Name: vs.Checks[i].Service}
		var ready []netip.Addr
		for e := range endpointslice.Merge(r.snapshot.Endpoints[name]) {
			if e.Ready && !e.Terminating && r.mayProbe(&e.Endpoint, vs) {
				ready = append(ready, e.Addr)
			}
		}
		if len(ready) > 0 {
			vs.Checks[i].Endpoint = slices.MinFunc(ready, netip.Addr.Compare)
		}
	}
}

// mayProbe reports whether a director may probe an endpoint. Directors run in the host network, and
// any user who can write EndpointSlices can list any address.
func (r *resolver) mayProbe(e *endpointslice.Endpoint, vs *parsed.VirtualServer) bool {
	if _, isPod := r.pods.podOf(e, vs.Name.Namespace); isPod {
		return true
	}
	return e.Pod == "" && r.admitter.CheckRealServer("endpoint", e.Addr, vs) == nil
}

// Services returns the Services, in the VirtualServer's namespace, whose endpoints its plan depends
// on: the source of its real servers, and the endpoints of its HTTP checks.
func Services(spec *v1alpha1.VirtualServerSpec) []string {
	var names []string
	if spec.ServiceName != "" {
		names = append(names, spec.ServiceName)
	}
	for i := range spec.HealthChecks {
		if httpCheck := spec.HealthChecks[i].HTTP; httpCheck != nil && httpCheck.Endpoint != nil && httpCheck.Endpoint.ServiceName != "" {
			names = append(names, httpCheck.Endpoint.ServiceName)
		}
	}
	return names
}

// checksOfPorts returns the distinct health checks of a candidate for all ports of a service.
func (r *resolver) checksOfPorts(vs *parsed.VirtualServer, c *candidate, key netstate.DestinationKey, ports []parsed.Port) []Check {
	checks := r.requestedChecks(vs, c, key, ports)
	if !vs.ServiceDeclaresChecks {
		return checks
	}
	return slices.DeleteFunc(checks, func(check Check) bool { return !c.belongsToService(check.Probe.Target) })
}

// belongsToService reports whether a check of the candidate stays within the Service's own pods. The manager
// withdraws other declared checks, but it may see a new endpoint later than a director, or be unavailable.
func (c *candidate) belongsToService(target health.Target) bool {
	if c.pod == nil || c.anyPort {
		return false
	}
	if !c.pod.HostNetwork || target.Type.Portless() {
		return true
	}
	protocol := netstate.TCP
	if target.Type.UsesUDP() {
		protocol = netstate.UDP
	}
	return slices.ContainsFunc(slices.Concat(c.ports...), func(p endpointslice.Port) bool {
		return p.Number == target.Port && p.Protocol == protocol
	})
}

func (r *resolver) requestedChecks(vs *parsed.VirtualServer, c *candidate, key netstate.DestinationKey, ports []parsed.Port) []Check {
	if !ports[0].Fixed {
		return checksOf(vs.Checks, key, ports[0].Protocol, r.canProbeVIP(c))
	}
	var checks []Check
	for i, check := range vs.Checks {
		probed := ports
		if check.Port != 0 || check.Type.Portless() {
			probed = ports[:1]
		}
		for _, p := range probed {
			key.Service.Port, key.Port = p.Number, p.Number
			checks = append(checks, checksOf(vs.Checks[i:i+1], key, p.Protocol, r.canProbeVIP(c))...)
		}
	}
	return slices.Compact(checks)
}

// checksOf returns the health checks of a destination. Unless direct is set, a check of type VIP
// falls back to a TCP check of the server's own address.
func checksOf(checks []parsed.Check, key netstate.DestinationKey, protocol netstate.Protocol, direct bool) []Check {
	result := make([]Check, 0, len(checks))
	for _, check := range checks {
		target := health.Target{Type: check.Type, Addr: key.Addr, Port: cmp.Or(check.Port, key.Port), Params: check.Question}
		if check.Type.Portless() {
			target.Port = 0
		}
		probesTCPPort := check.Port != 0 || protocol == netstate.TCP
		switch {
		case check.Type == health.VIP && direct && probesTCPPort:
			target.Addr = key.Service.Key.Addr
			target.Port = cmp.Or(check.Port, key.Service.Port)
			target.Server = netip.AddrPortFrom(key.Addr, cmp.Or(check.Port, key.Port))
		case check.Type == health.VIP:
			target.Type = health.TCP
		case check.Endpoint.IsValid():
			target.Addr, target.Server = check.Endpoint, netip.AddrPortFrom(key.Addr, key.Port)
		}
		result = append(result, Check{
			Name: check.Name, Probe: health.Probe{Target: target, Schedule: check.Schedule},
			InitiallyUp: check.InitiallyUp, Weighs: check.ReportsWeight,
		})
	}
	return result
}
