package ipam

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// maxRounds limits how often a plan is recomputed because a Service that wants to move has to stay.
const maxRounds = 4

// slot identifies the address of a Service in one family.
type slot struct {
	service types.NamespacedName
	family  Family
}

// outcome is the decision about a slot that lacks the address it needs.
type outcome struct {
	// request is the request that the decision applies to.
	request *Service
	// addr is the address that the Service gets. It is not valid if there is none.
	addr netip.Addr
	// ready is set if the Service can take addr now, and partial if it will lack some ports there.
	ready, partial bool
	// yield is set if the Service must release its old address first, to break a cycle such as a swap.
	yield bool
	// problem explains an outcome that is not ready.
	problem Problem
}

// Plan assigns addresses to all waiting requests. It remains valid while Services take the
// addresses that it assigns. The zero Plan has no assignments.
type Plan struct {
	outcomes map[slot]outcome
}

// Waiting reports whether any Service in the plan needs an address.
func (p Plan) Waiting() bool { return len(p.outcomes) > 0 }

// Provisional reports whether carrying out the plan can change the outcome of a request that has to wait.
func (p Plan) Provisional() bool {
	ready, waiting := false, false
	for _, o := range p.outcomes {
		ready, waiting = ready || o.ready, waiting || !o.ready
	}
	return ready && waiting
}

// Changed returns the Services whose outcome differs from that in an earlier plan. It omits a
// change from one available address to another, since that Service is already queued.
func (p Plan) Changed(before Plan) []types.NamespacedName {
	var names []types.NamespacedName
	for at, o := range p.outcomes {
		if old, ok := before.outcomes[at]; !ok || old.ready != o.ready || old.yield != o.yield || old.problem != o.problem {
			names = append(names, at.service)
		}
	}
	for at, old := range before.outcomes {
		if _, ok := p.outcomes[at]; !ok && !old.ready {
			names = append(names, at.service)
		}
	}
	slices.SortFunc(names, compareNames)
	return slices.Compact(names)
}

// outcomeFor returns the decision about a request, unless the request or the address has changed since.
func (p Plan) outcomeFor(a Allocator, s *Service, family Family) (outcome, bool) {
	o, found := p.outcomes[slot{s.Service, family}]
	return o, found && reflect.DeepEqual(o.request, s) && (!o.ready || a.canTake(s, o))
}

func (a Allocator) canTake(s *Service, o outcome) bool {
	found := a.obstacle(s, o.addr, a.Claims[o.addr])
	return found == none || o.partial && found == somePortsInUse
}

// Plan matches the waiting requests among all Services to the addresses that are free or that their
// holders are giving up. The result does not depend on the order of services.
func (a Allocator) Plan(services []*Service) Plan {
	requests := make(map[types.NamespacedName]*Service, len(services))
	for _, s := range services {
		requests[s.Service] = s
	}
	a.Request = func(name types.NamespacedName) *Service { return requests[name] }
	a.Held = map[types.NamespacedName][]netip.Addr{}
	reserved := map[types.NamespacedName][]netip.Addr{}
	for addr, claim := range a.Claims {
		for _, h := range claim.Holders {
			a.Held[h.Service] = append(a.Held[h.Service], addr)
		}
		for _, f := range claim.HeldFor {
			reserved[f.Service] = append(reserved[f.Service], addr)
		}
	}
	needs, stays := a.needsOf(services, reserved)
	if len(needs) == 0 {
		return Plan{}
	}
	a.external = a.externalAddresses()
	// A Service gives up its address only if it gets another. Assume that all do, and correct the assumption.
	for round := 1; ; round++ {
		m := newMatcher(a, a.projected(stays), needs)
		m.match()
		if !a.strand(needs, stays, round >= maxRounds) {
			return m.plan()
		}
	}
}

// needsOf returns the slots that lack an address, in order of priority, and the address that each other slot keeps.
func (a Allocator) needsOf(services []*Service, reserved map[types.NamespacedName][]netip.Addr) ([]*need, map[slot]netip.Addr) {
	var needs []*need
	stays := map[slot]netip.Addr{}
	for _, s := range services {
		for _, family := range s.Families {
			has := ofFamily(a.Held[s.Service], family)
			if addr := a.fitting(s, family, sortedUnique(has)); addr.IsValid() {
				stays[slot{s.Service, family}] = addr
			} else if !s.Frozen {
				needs = append(needs, a.newNeed(s, family, sortedUnique(has), ofFamily(reserved[s.Service], family)))
			}
		}
	}
	slices.SortFunc(needs, compareNeeds)
	return needs, stays
}

// strand records the Services that must stay because they got no new address, and reports whether
// there are new ones. If all is set, one such Service makes all stay, which ends the computation.
func (a Allocator) strand(needs []*need, stays map[slot]netip.Addr, all bool) bool {
	arriving := map[netip.Addr][]*need{}
	for _, n := range needs {
		if len(n.has) == 0 || stays[n.slot()].IsValid() {
			continue
		}
		arriving[n.addr] = append(arriving[n.addr], n)
	}
	stranded := arriving[netip.Addr{}]
	if len(stranded) == 0 {
		return false
	}
	if all {
		stranded = slices.Concat(slices.Collect(maps.Values(arriving))...)
	}
	for i := 0; i < len(stranded); i++ {
		n := stranded[i]
		addr := n.request.preferred(n.has)
		stays[n.slot()] = addr
		// A Service that can go nowhere else stays too. Following such chains here saves a round for each link.
		for _, behind := range arriving[addr] {
			if len(behind.requested) == 1 && !stays[behind.slot()].IsValid() && !a.compatible(behind.request, n.request, addr) {
				stranded = append(stranded, behind)
			}
		}
		delete(arriving, addr)
	}
	return true
}

// projected returns the claims as they will be when all holders have acted on their current requests.
func (a Allocator) projected(stays map[slot]netip.Addr) map[netip.Addr]Claim {
	claims := make(map[netip.Addr]Claim, len(a.Claims))
	for addr, claim := range a.Claims {
		after := Claim{Pool: claim.Pool, HeldFor: slices.Clip(claim.HeldFor)}
		for _, h := range claim.Holders {
			s := a.Request(h.Service)
			switch {
			case s.reserves(addr):
				after.HeldFor = append(after.HeldFor, Former{h.Service, a.Now, h.Ports})
			case stays[slot{h.Service, FamilyOf(addr)}] == addr:
				after.Holders = append(after.Holders, h)
			}
		}
		for i, h := range after.Holders {
			s := a.Request(h.Service)
			if !s.Frozen && !h.equal(s.Holder) {
				after.Holders[i] = s.Holder
				after.Holders[i].Ports = Claim{Holders: []Holder{h}, HeldFor: after.HeldFor}.availablePorts(s, a.Now)
			}
		}
		claims[addr] = after
	}
	return claims
}

// reserves reports whether an address stays reserved when the Service releases it. It does not if
// the Service moves to another address. The receiver is nil for a deleted Service.
func (s *Service) reserves(addr netip.Addr) bool {
	return s == nil || !slices.Contains(s.Families, FamilyOf(addr))
}

// need is a slot that lacks the address that its Service requests.
type need struct {
	request *Service
	family  Family
	// has are the addresses that the Service will give up.
	has []netip.Addr
	// requested are the requested addresses, and previous the acceptable addresses that the Service
	// had. An external IP that it may get comes first among those.
	requested, previous []netip.Addr
	// adopts is set if requested holds the addresses in the Service's status instead.
	adopts bool
	// foreign is valid if the Service is left with the address of another load balancer.
	foreign netip.Addr
	// established is set if clients may know the Service by an address of the family.
	established bool

	placement
}

func (n *need) slot() slot { return slot{n.request.Service, n.family} }

// newNeed returns the need of a slot. The AddressClaims of reserved list the Service as a former
// holder.
func (a Allocator) newNeed(s *Service, family Family, has, reserved []netip.Addr) *need {
	n := &need{request: s, family: family, has: has, requested: ofFamily(s.Requested, family)}
	n.established = len(has)+len(ofFamily(s.Previous, family)) > 0
	// The status has an address from this Service's ranges, usually from another load balancer, and clients may be
	// using it. That address may be unavailable for a while, as when kube-vip still has it on a node. The Service must
	// then wait instead of getting another, so the address counts as requested.
	if existing := a.adoptable(s, family); len(has) == 0 && len(existing) > 0 {
		n.requested, n.previous, n.adopts = existing, existing, true
		return n
	}
	slices.SortFunc(reserved, func(one, other netip.Addr) int {
		first, _ := a.Claims[one].former(s.Service)
		second, _ := a.Claims[other].former(s.Service)
		return cmp.Or(second.Until.Compare(first.Until), one.Compare(other))
	})
	for _, addr := range ofFamily(slices.Concat(s.Current, s.Previous, reserved), family) {
		acceptable := s.requests(addr)
		if len(n.requested) == 0 {
			// A recreated Service that requests nothing does not return to an OnRequest range.
			offered := s.Range != "" || slices.Contains(s.Previous, addr) || s.Share != "" || a.offered(s, addr)
			acceptable = offered && a.mayKeep(s, addr) && !a.avoids(s, addr)
		}
		if acceptable && !slices.Contains(n.previous, addr) {
			n.previous = append(n.previous, addr)
		}
	}
	if len(n.requested) == 0 {
		n.foreign = a.foreign(s, family)
	}
	if external := a.requestedExternal(s, family); !n.established && external.IsValid() {
		n.previous = slices.Insert(n.previous, 0, external)
	}
	return n
}

// compareNeeds orders needs by priority in a shortage. A Service that releases its address in a
// swap stays established, so it keeps its rank.
func compareNeeds(a, b *need) int {
	optional := func(n *need) bool { return n.request.OneFamilySuffices && n.family != n.request.Families[0] }
	return cmp.Or(
		trueFirst(a.established, b.established),
		trueFirst(len(a.requested) > 0, len(b.requested) > 0),
		trueFirst(!optional(a), !optional(b)),
		trueFirst(a.request.Range != "", b.request.Range != ""),
		a.request.Created.Compare(b.request.Created),
		compareNames(a.request.Service, b.request.Service),
		cmp.Compare(a.family, b.family),
	)
}

// plan turns the placements into outcomes.
func (m *matcher) plan() Plan {
	p := Plan{outcomes: make(map[slot]outcome, len(m.needs))}
	yields := m.allocator.breakCycles(m.needs)
	for _, n := range m.needs {
		o := outcome{request: n.request, addr: n.addr, partial: n.partial, yield: yields[n]}
		o.ready = n.addr.IsValid() && m.allocator.canTake(n.request, o)
		if !o.ready {
			o.problem = m.explain(n)
			o.problem.Family = n.family
		}
		p.outcomes[n.slot()] = o
	}
	return p
}

// explain returns why a need cannot take an address now.
func (m *matcher) explain(n *need) Problem {
	switch {
	case n.addr.IsValid():
		return problemf(ReasonAddressInUse, "the Service gets %s as soon as another Service has released it", n.addr)
	case n.foreign.IsValid():
		return problemf(ReasonAnotherLoadBalancer, "another load balancer assigned %s, which is in no range for this Service: add it to a range, or request another address", n.foreign)
	case n.deferred:
		return problemf(ReasonTooManyRequests, "too many Services of namespace %s are waiting for an address: delete those that cannot get one", n.request.Service.Namespace)
	case len(n.requested) > 0:
		problem := m.allocator.refusal(n.request, n.requested[0])
		if n.adopts {
			problem.Message += "; the Service waits for this address, because its status already has it"
		}
		return problem
	case n.request.Malformed:
		problem := problemf(ReasonAddressNotAllowed, "the Service gets no new IPv%d address until its request is valid", n.family)
		problem.Severity = Notice // The parser has reported the failure.
		return problem
	default:
		return shortage(n.request, n.family, n.supplies)
	}
}

// breakCycles returns the needs that must release their old addresses before they get new ones, because
// they wait for each other. All other Services keep their old address until the new one is announced.
func (a Allocator) breakCycles(needs []*need) map[*need]bool {
	moving := map[netip.Addr][]*need{}
	for _, n := range needs {
		for _, addr := range n.has {
			if n.addr.IsValid() && n.addr != addr {
				moving[addr] = append(moving[addr], n)
			}
		}
	}
	yields := map[*need]bool{}
	visited := map[*need]bool{}
	onPath := map[*need]bool{}
	var visit func(n *need)
	visit = func(n *need) {
		visited[n], onPath[n] = true, true
		for _, other := range moving[n.addr] {
			switch {
			case yields[other] || !a.blocks(other, n):
			case onPath[other]:
				yields[other] = true
			case !visited[other]:
				visit(other)
			}
		}
		onPath[n] = false
	}
	for _, n := range needs {
		if !visited[n] {
			visit(n)
		}
	}
	return yields
}

// blocks reports whether a moving holder keeps a need from its new address.
func (a Allocator) blocks(holder, n *need) bool {
	claim := a.Claims[n.addr]
	h, _ := claim.holder(holder.request.Service)
	return !a.mayJoin(n.request, n.addr, claim, h) || commonPort(n.request.Ports, h.Ports) != "" || len(claim.Holders) >= maxHolders
}
