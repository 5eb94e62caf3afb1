package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Floating gives the new connections of a service to one server only.
type Floating struct {
	Enabled bool `json:"enabled"`
	// NoFailback lets that server keep them while it is up.
	NoFailback bool `json:"noFailback,omitempty"`
	// LastActive is the server that the status names. It applies if the kernel has none.
	LastActive netip.Addr `json:"lastActive,omitzero"`
}

func (p *Policy) setFloating(vs *parsed.VirtualServer, s *Snapshot) {
	if vs.Policy.Floating == nil {
		return
	}
	p.Floating.Enabled = true
	p.Floating.NoFailback = vs.Policy.Floating.Failback == v1alpha1.FailbackDisabled
	p.NoEjection = true // An ejection needs a second server with traffic.
	for i := range s.VirtualServers {
		for _, status := range s.VirtualServers[i].Status.Addresses {
			if vip, _ := netip.ParseAddr(status.Address); p.Floating.NoFailback && vip == s.Key.Addr && nameOf(&s.VirtualServers[i]) == vs.Name {
				p.Floating.LastActive, _ = netip.ParseAddr(status.ActiveServer)
			}
		}
	}
}

// hostChecks returns the check that moves a floating address away from a dead host on the link, without
// waiting for the timeouts of its health checks.
func (r *resolver) hostChecks(vs *parsed.VirtualServer, c *candidate) []Check {
	if vs.Policy.Floating == nil || c.pod != nil || !r.snapshot.Topology().OnLink(c.addr) {
		return nil
	}
	if reach := r.reach(c.addr); reach.Gateway.IsValid() || reach.Link != r.snapshot.LocalNode.Connected.Of(c.addr).Link {
		return nil
	}
	// A port that is checked is most likely open to directors.
	target := health.Target{Type: health.Node, Addr: c.addr}
	for _, check := range vs.Checks {
		if !check.Endpoint.IsValid() && check.Type != health.UDP {
			target.Port = cmp.Or(target.Port, check.Port)
		}
	}
	target.Port = cmp.Or(target.Port, c.port, vs.Ports[0].Target, vs.Ports[0].Number)
	return []Check{{Name: "host", InitiallyUp: true, Probe: health.Probe{Target: target, Schedule: nodeSchedule}}}
}

// float turns all usable servers of each floating service into spares, except the chosen one. A spare has
// weight 0, and so keeps its open connections.
func (e *evaluation) float(conditions map[netstate.DestinationKey]condition) {
	usable := map[netstate.ServiceKey][]netstate.DestinationKey{}
	for key, condition := range conditions {
		if condition != down && e.desired.Policy(key.Service).Floating.Enabled && e.desired.State.Destinations[key].Weight > 0 {
			usable[key.Service] = append(usable[key.Service], key)
		}
	}
	for service, servers := range usable {
		serving := slices.ContainsFunc(servers, e.inService)
		if serving || e.memory.Chose[service] {
			if e.later.Chose == nil {
				e.later.Chose = map[netstate.ServiceKey]bool{}
			}
			e.later.Chose[service] = true
		}
		chosen := slices.MinFunc(servers, func(a, b netstate.DestinationKey) int {
			byRank := cmp.Compare(e.rank(b, conditions[b], serving), e.rank(a, conditions[a], serving))
			return cmp.Or(byRank, a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
		})
		for _, key := range servers {
			if key != chosen && conditions[key] != unchecked {
				conditions[key] = spare
			}
		}
	}
}

// inService reports whether a server gets new connections in the kernel.
func (e *evaluation) inService(key netstate.DestinationKey) bool {
	return e.have.Destinations[key].Weight > 0
}

// The merits of a floating service's server. Each outweighs all before it, and any weight.
const (
	wasActive uint64 = 1 << (32 + iota)
	staysActive
	available
	chosenByLeader
)

// rank is highest for the best server. That may still await its first check, unless another one is serving:
// the fastest check must not decide.
func (e *evaluation) rank(key netstate.DestinationKey, c condition, serving bool) uint64 {
	policy := e.desired.Policy(key.Service).Floating
	rank := uint64(e.desired.State.Destinations[key].Weight)
	// The status is outdated once this director has programmed the service.
	if key.Addr == policy.LastActive && !e.memory.Chose[key.Service] {
		rank += wasActive
	}
	if policy.NoFailback && e.inService(key) {
		rank += staysActive
	}
	if c == up || e.inService(key) || !serving {
		rank += available
	}
	if e.health.Followed[key] {
		rank += chosenByLeader
	}
	return rank
}

// ActiveServer returns the server of a floating service that gets new connections in a kernel, or the zero Addr.
func (d Desired) ActiveServer(owner types.NamespacedName, have netstate.State, decisions Decisions) netip.Addr {
	expanded, seen := d.ExpandPods(netstate.Observation{State: have}, decisions.hasWeight)
	for key := range expanded.State.Destinations {
		if d.Owners[key.Service] == owner && d.Policy(key.Service).Floating.Enabled && seen.Destinations[key].Weight > 0 {
			return key.Addr
		}
	}
	return netip.Addr{}
}
