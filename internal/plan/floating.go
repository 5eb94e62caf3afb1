package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Floating gives the new connections of a service to one server only.
type Floating struct {
	Enabled bool
	// NoFailback lets that server keep them while it is up.
	NoFailback bool `json:",omitempty"`
	// LastActive is the server that the status names. It applies if the kernel has none.
	LastActive netip.Addr `json:",omitzero"`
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

// float turns all usable servers of each floating service into spares, except the chosen one. A spare has
// weight 0, and so keeps its open connections.
func (e *evaluation) float(conditions map[netstate.DestinationKey]condition) {
	usable := map[netstate.ServiceKey][]netstate.DestinationKey{}
	for key, condition := range conditions {
		if condition != down && e.desired.Policy(key.Service).Floating.Enabled && e.desired.State.Destinations[key].Weight > 0 {
			usable[key.Service] = append(usable[key.Service], key)
		}
	}
	for _, servers := range usable {
		chosen := e.choose(servers, conditions)
		for _, key := range servers {
			if key != chosen && conditions[key] != unchecked {
				conditions[key] = spare
			}
		}
	}
}

// choose returns the best server. That may still await its first check, unless another one is in service:
// the fastest check must not decide.
func (e *evaluation) choose(servers []netstate.DestinationKey, conditions map[netstate.DestinationKey]condition) netstate.DestinationKey {
	policy := e.desired.Policy(servers[0].Service)
	inService := func(key netstate.DestinationKey) bool { return e.have.Destinations[key].Weight > 0 }
	anyInService := slices.ContainsFunc(servers, inService)
	first := func(a, b bool) int { return compareBools(b, a) }
	pending := func(key netstate.DestinationKey) bool {
		return anyInService && conditions[key] != up && !inService(key)
	}
	stays := func(key netstate.DestinationKey) bool { return policy.Floating.NoFailback && inService(key) }
	// The status is outdated once this director has programmed the service.
	starting := !e.memory.Chose[servers[0].Service]
	returns := func(key netstate.DestinationKey) bool { return starting && key.Addr == policy.Floating.LastActive }
	chosen := slices.MinFunc(servers, func(a, b netstate.DestinationKey) int {
		return cmp.Or(
			first(e.desired.Followed[a], e.desired.Followed[b]),
			first(!pending(a), !pending(b)),
			first(stays(a), stays(b)),
			first(returns(a), returns(b)),
			cmp.Compare(e.desired.State.Destinations[b].Weight, e.desired.State.Destinations[a].Weight),
			a.Addr.Compare(b.Addr),
			cmp.Compare(a.Port, b.Port),
		)
	})
	if anyInService || !starting {
		if e.later.Chose == nil {
			e.later.Chose = map[netstate.ServiceKey]bool{}
		}
		e.later.Chose[chosen.Service] = true
	}
	return chosen
}

// ActiveServer returns the server of a floating service that gets new connections in a kernel, or the zero Addr.
func (d Desired) ActiveServer(owner types.NamespacedName, have netstate.State) netip.Addr {
	expanded, seen := d.ExpandPods(netstate.Observation{State: have}, func(netstate.DestinationKey) bool { return false })
	for key := range expanded.State.Destinations {
		if d.Owners[key.Service] == owner && d.Policy(key.Service).Floating.Enabled && seen.Destinations[key].Weight > 0 {
			return key.Addr
		}
	}
	return netip.Addr{}
}
