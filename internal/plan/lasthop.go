package plan

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// HandOn is what a node does for the VirtualServers of a snapshot.
type HandOn struct {
	// Services are those with pods here that are reached through the node.
	Services map[netstate.ServiceKey]netstate.Backends
	// VirtualServers are those that have one of them.
	VirtualServers map[types.NamespacedName]struct{}
	// Pods are all of its pods that it knows for them, whether they get connections or not.
	Pods map[types.UID]struct{}
	// Tunneled are the VIPs of Services whose packets directors send through a tunnel.
	Tunneled map[netip.Addr]struct{}
	// Probes are the health checks of the pods, each with the namespace whose budget pays for it.
	Probes map[health.Probe]string
	// Given is Seen.Given for the next time, and Next how soon that is; 0 if nothing changes by
	// itself.
	Given map[netstate.DestinationKey]time.Time
	Next  time.Duration
}

// Seen is what a node knows of its pods.
type Seen struct {
	// Addresses are the node's own.
	Addresses []netip.Addr
	// Health says what is known of a pod's health.
	Health func(health.Probe) health.Status
	// Answer says what a pod asked for when it last passed; nil if nobody knows.
	Answer func(health.Probe) health.Answer
	// Given says since when each pod has been given new connections. Without it all have for
	// long: an agent that starts again has no pod start slowly.
	Given map[netstate.DestinationKey]time.Time
	Now   time.Time
	// Remote are ready endpoints on other nodes, by Service. The list may be incomplete.
	Remote map[types.NamespacedName][]Endpoint
	// TracksReplies reports whether the replies of a pod on the directors' network pass the node's
	// connection tracking. Nil means that they do not.
	TracksReplies func(pod netip.Addr) bool
}

// NewHandOn returns one that does nothing.
func NewHandOn() HandOn {
	return HandOn{
		Services:       map[netstate.ServiceKey]netstate.Backends{},
		VirtualServers: map[types.NamespacedName]struct{}{},
		Pods:           map[types.UID]struct{}{},
		Tunneled:       map[netip.Addr]struct{}{},
		Probes:         map[health.Probe]string{},
		Given:          map[netstate.DestinationKey]time.Time{},
	}
}

// Add puts in what is done for other VirtualServers.
func (h *HandOn) Add(other HandOn) {
	maps.Copy(h.Services, other.Services)
	maps.Copy(h.VirtualServers, other.VirtualServers)
	maps.Copy(h.Pods, other.Pods)
	maps.Copy(h.Tunneled, other.Tunneled)
	maps.Copy(h.Probes, other.Probes)
	maps.Copy(h.Given, other.Given)
	h.lookAgain(other.Next)
}

func (h *HandOn) lookAgain(after time.Duration) {
	if after > 0 && (h.Next == 0 || after < h.Next) {
		h.Next = after
	}
}

// HandsOn returns what a node hands on to the pods of the snapshot, which are the node's own.
// New connections go to pods that are to get some. Directors may hear a moment later that a
// pod is none of these any more, and what they send meanwhile is for those that still answer.
// The snapshot's Key, Source, Prepared, Nodes and Reach do not matter.
func HandsOn(s Snapshot, seen Seen) HandOn {
	all := NewHandOn()
	s.Nodes, s.Reach = nil, nil
	admission := newAdmission(&s)
	for _, vs := range oldestFirst(s.VirtualServers) {
		accepted, refused := admission.admit(vs)
		if refused != nil {
			continue
		}
		for _, vip := range accepted.addresses {
			s.Key = netstate.Key{Addr: vip}
			all.add(accepted, newSources(&s, admission), seen)
		}
	}
	return all
}

// add adds the services of a claim on the snapshot's key.
func (h *HandOn) add(c *claim, from *sources, seen Seen) {
	candidates := slices.DeleteFunc(from.of(c), func(of *candidate) bool { return !of.by.byNode })
	if len(candidates) == 0 {
		return
	}
	for _, pod := range candidates {
		h.Pods[pod.uid] = struct{}{}
	}
	refused, masqueraded := c.refused(from.snapshot), seen.masqueraded(from.snapshot, candidates)
	for _, p := range c.ports {
		service := netstate.ServiceKey{Key: from.snapshot.Key, Protocol: p.protocol, Port: p.number}
		backends := netstate.Backends{Persistence: c.service.Persistence, PersistencePrefix: c.prefix6, Refused: refused, Masqueraded: masqueraded}
		if service.Key.Addr.Is4() {
			backends.PersistencePrefix = c.prefix4
		}
		best := h.choose(&backends, service, p, c, candidates, seen)
		if len(backends.Pods) == 0 {
			continue
		}
		backends.Diverted, backends.Remote = seen.divert(c, p, service.Key.Addr, best)
		h.Services[service] = backends
		h.VirtualServers[c.name] = struct{}{}
		if len(seen.Addresses) > 0 && len(from.snapshot.Segment) > 0 && !from.snapshot.besideDirectors(seen.Addresses).IsValid() {
			h.Tunneled[service.Key.Addr] = struct{}{}
		}
	}
}

// eagerness orders pods by whether they are to get new connections.
type eagerness int

const (
	// eager pods are ready, enabled and healthy.
	eager eagerness = iota
	// parting ones are being deleted, and answer as long as they are ready.
	parting
	// unproven ones have not been checked yet.
	unproven
	// idle ones get connections only if there is no other.
	idle
	// absent ones get none.
	absent
)

func (c *candidate) eagerness() eagerness {
	switch {
	case c.left != nil || c.state == v1alpha1.RealServerDisabled:
		return absent
	case c.unready != "":
		return idle
	case c.leaving != "":
		return parting
	case c.state == v1alpha1.RealServerDrained || c.weight == 0:
		return idle
	default:
		return eager
	}
}

// choose puts in, each in order, the pods that new connections to a service go to, the most
// eager that there are, and those whose connections end. It returns the eagerness of the former.
func (h *HandOn) choose(into *netstate.Backends, service netstate.ServiceKey, p port, c *claim, candidates []*candidate, seen Seen) eagerness {
	best, only := absent, c.countOf(p.protocol) == 1
	// checked are pods that fail nothing but their checks. While all do here directors may overrule these.
	var checked []netip.Addr
	_, levels := c.forNodes(candidates)
	for _, pod := range candidates {
		listening, mismatch := pod.listens(p, only)
		willing := pod.eagerness()
		if mismatch != nil || willing == absent {
			continue
		}
		key := netstate.DestinationKey{Service: service, Addr: pod.addr, Port: listening}
		healthy := h.judge(pod, checksOf(c.checks, key, false), seen.Health)
		switch {
		case !c.ends(service, pod, healthy):
		case c.policy.overrule && pod.unready == "":
			checked = append(checked, pod.addr)
		default:
			into.Failed = append(into.Failed, pod.addr)
		}
		switch healthy {
		case health.Down:
			willing = max(willing, idle)
		case health.Unknown:
			willing = max(willing, unproven)
		case health.Up:
		}
		if willing > best {
			continue
		}
		if willing < best {
			best, into.Pods = willing, nil
		}
		weight := uint32(1)
		if (willing == eager || willing == unproven) && !levels {
			weight = seen.weight(pod.weight, checksOf(c.checks, key, false))
		}
		if willing == eager {
			weight = h.rise(key, weight, c.policy.slowStart, seen)
		}
		into.Pods = append(into.Pods, netstate.Backend{Addr: pod.addr, Port: listening, Weight: weight})
	}
	if best < idle {
		into.Failed = append(into.Failed, checked...)
	}
	slices.SortFunc(into.Pods, netstate.Backend.Compare)
	slices.SortFunc(into.Failed, netip.Addr.Compare)
	return best
}

// weight returns a pod's share of its node's connections: what it asked for itself, if anything.
// One that asked for none gets the least, since directors send its node fewer.
func (s *Seen) weight(own uint32, checks []Check) uint32 {
	if s.Answer == nil {
		return own
	}
	if asked, says := answered(checks, s.Answer); says {
		return max(asked, 1)
	}
	return own
}

// judge notes the checks of a pod, and makes one verdict of them. A pod that is to be in service
// until it is checked is up, and so is one that is being deleted: it is not asked any more.
func (h *HandOn) judge(pod *candidate, checks []Check, verdict func(health.Probe) health.Status) health.Status {
	if pod.leaving != "" {
		return health.Up
	}
	for _, check := range checks {
		h.Probes[check.Probe] = pod.pod.Name.Namespace
	}
	judged, initiallyUp := CombinedHealth(checks, verdict)
	if judged == health.Unknown && initiallyUp {
		return health.Up
	}
	return judged
}

// rise returns the weight of a pod that gets new connections, by the rules for real servers that
// are destinations of their own.
func (h *HandOn) rise(pod netstate.DestinationKey, weight uint32, over time.Duration, seen Seen) uint32 {
	since, given := seen.Given[pod]
	if !given && seen.Given != nil {
		since = seen.Now
	}
	h.Given[pod] = since
	if over == 0 {
		return weight
	}
	way := ramp{full: slowStartScale * weight, over: over}
	elapsed := max(seen.Now.Sub(since), 0)
	if elapsed < over {
		h.lookAgain(max(way.until(elapsed), rampStep))
	}
	return way.weight(elapsed)
}

// ends says whether the open connections to a pod end, by the rules for real servers that are
// destinations of their own: one that is unready counts as down unless it is drained.
func (c *claim) ends(service netstate.ServiceKey, pod *candidate, healthy health.Status) bool {
	if c.policy.quiesce || c.service.Ordered() && service.Protocol != netstate.UDP || pod.leaving != "" {
		return false
	}
	drained := pod.weight == 0 || pod.state == v1alpha1.RealServerDrained
	return healthy == health.Down || pod.unready != "" && !drained && !pod.keepsOpen
}
