package ipam

import (
	"cmp"
	"net/netip"
	"slices"
)

// maxBacktracking limits the work of one exhaustive search. A namespace gets four times as much, and
// all namespaces together get maxWork.
const maxBacktracking = maxWork / 16

// placement is the state of a need in a matcher.
type placement struct {
	// supplies are the ranges of a need that requests no address.
	supplies []*supply
	addr     netip.Addr
	// fixed is set while the need cannot be moved: addr is in its status, or a search has just placed it.
	fixed bool
	// partial is set if the need lacks some ports on addr.
	partial bool
	// deferred is set if its namespace had used up its share of the work.
	deferred bool
}

// matcher places needs on addresses. A need that has been placed can be moved to make room for a later
// one, but never loses its place, so the order of the needs decides only who waits in a shortage.
//
// Without sharing this is bipartite matching by augmenting paths, which is exact. Sharing makes
// the problem NP-hard, so a limited exhaustive search follows for the needs that are left.
type matcher struct {
	candidates

	needs    []*need
	supplies []*supply
	// log lists the moves of the running search, for undoing them.
	log []move
}

type move struct {
	need *need
	from netip.Addr
}

// search is the mode and state of the search for one need's place.
type search struct {
	// keepPrevious forbids moving a need off an address that it had before.
	keepPrevious bool
	// visited holds the addresses and supplies that need not be tried again. It is nil in an exhaustive search.
	visited map[any]bool
	// limit is the amount of the namespace's work at which the search gives up.
	limit int
}

// enter reports whether the search should try an address or supply.
func (s search) enter(place any) bool {
	if s.visited == nil {
		return true
	}
	first := !s.visited[place]
	s.visited[place] = true
	return first
}

func newMatcher(a Allocator, claims map[netip.Addr]Claim, needs []*need) *matcher {
	m := &matcher{needs: needs, candidates: candidates{
		allocator: a, claims: claims, planned: map[netip.Addr][]*need{}, byKey: map[string][]netip.Addr{}, work: map[string]int{},
	}}
	for addr, claim := range claims {
		for _, h := range claim.Holders {
			if h.Share != "" {
				m.byKey[h.Share] = append(m.byKey[h.Share], addr)
			}
		}
	}
	for key, addrs := range m.byKey {
		m.byKey[key] = sortedUnique(addrs)
	}
	m.supplies = a.findSupplies(needs, claims)
	return m
}

// findSupplies resets the placements and gives each need its ranges, which it also returns. Services with
// a sharing key try the range first that most of them may use.
func (a Allocator) findSupplies(needs []*need, claims map[netip.Addr]Claim) []*supply {
	supplies := map[Family][]*supply{IPv4: make([]*supply, len(a.Sources)), IPv6: make([]*supply, len(a.Sources))}
	votes := map[string]map[*supply]int{}
	for _, n := range needs {
		n.placement = placement{}
		key := n.request.Share
		if votes[key] == nil {
			votes[key] = map[*supply]int{}
		}
		for i, source := range a.Sources {
			if len(n.requested) > 0 || n.request.Malformed || !source.offers(n.request) {
				continue
			}
			if supplies[n.family][i] == nil {
				supplies[n.family][i] = a.newSupply(source, n.family, claims, len(needs))
			}
			n.supplies = append(n.supplies, supplies[n.family][i])
			votes[key][supplies[n.family][i]]++
		}
	}
	for _, n := range needs {
		if key := n.request.Share; key != "" {
			slices.SortStableFunc(n.supplies, func(x, y *supply) int { return cmp.Compare(votes[key][y], votes[key][x]) })
		}
	}
	return slices.DeleteFunc(slices.Concat(supplies[IPv4], supplies[IPv6]), func(from *supply) bool { return from == nil })
}

// match places as many needs as possible.
func (m *matcher) match() {
	// Clients may be using an address in a Service's status, so those are placed first and never moved. Other previous
	// addresses come next, and are given up only if a waiting Service can be placed in no other way.
	m.eachUnplaced(func(n *need) {
		n.fixed = m.placeAmong(n, slices.DeleteFunc(slices.Clone(n.previous), func(addr netip.Addr) bool { return !slices.Contains(n.request.Current, addr) }))
	})
	m.eachUnplaced(func(n *need) { m.placeAmong(n, n.previous) })
	for _, keepPrevious := range []bool{true, false} {
		s := search{keepPrevious: keepPrevious, visited: map[any]bool{}, limit: maxWork}
		m.eachUnplaced(func(n *need) {
			// The places that a failed search visited are useless to the next search too, until a
			// placement changes.
			if m.place([]*need{n}, s) {
				clear(s.visited)
			}
			n.deferred = !m.spend(0)
		})
	}
	m.backtrack()
	m.joinSharers()
	m.eachUnplaced(m.placePartly)
}

func (m *matcher) eachUnplaced(place func(*need)) {
	for _, n := range m.needs {
		if !n.addr.IsValid() && !n.foreign.IsValid() {
			m.payer, m.log = n.request.Service.Namespace, m.log[:0]
			place(n)
		}
	}
}

// backtrack searches exhaustively for the needs that are left.
func (m *matcher) backtrack() {
	spent, total := map[string]int{}, 0
	m.eachUnplaced(func(n *need) {
		if spent[m.payer] < 4*maxBacktracking && total < maxWork {
			before := m.work[m.payer]
			m.place([]*need{n}, search{limit: before + maxBacktracking})
			spent[m.payer] += m.work[m.payer] - before
			total += m.work[m.payer] - before
		}
	})
}

// place finds addresses for all pending needs, moving other needs if necessary. If it fails, it
// changes nothing.
func (m *matcher) place(pending []*need, s search) bool {
	if len(pending) == 0 {
		return true
	}
	if m.work[m.payer] > s.limit {
		return false
	}
	n := pending[0]
	var contested []netip.Addr
	for addr := range m.usable(n, m.explicit(n)) {
		if len(m.conflicts(n, addr)) > 0 {
			contested = append(contested, addr)
		} else if m.try(pending, addr, s) {
			return true
		}
	}
	if addr := m.unplanned(n); addr.IsValid() && m.try(pending, addr, s) {
		return true
	}
	for _, from := range n.supplies {
		if s.enter(from) && m.spend(len(from.addrs)) {
			contested = append(contested, from.addrs...)
		}
	}
	return slices.ContainsFunc(contested, func(addr netip.Addr) bool {
		return m.work[m.payer] <= s.limit && !s.visited[addr] && m.check(n, addr) == none && s.enter(addr) && m.try(pending, addr, s)
	})
}

// try puts the first pending need on an address, and places the rest and the needs that it
// displaces.
func (m *matcher) try(pending []*need, addr netip.Addr, s search) bool {
	n, displaced := pending[0], m.conflicts(pending[0], addr)
	if slices.ContainsFunc(displaced, func(other *need) bool { return other.fixed || s.keepPrevious && slices.Contains(other.previous, addr) }) {
		return false
	}
	mark := len(m.log)
	m.move(n, addr)
	for _, other := range displaced {
		m.move(other, netip.Addr{})
	}
	n.fixed = true
	placed := m.place(slices.Concat(displaced, pending[1:]), s)
	n.fixed = false
	if !placed {
		for _, logged := range slices.Backward(m.log[mark:]) {
			m.move(logged.need, logged.from)
		}
		m.log = m.log[:mark]
	}
	return placed
}

// move puts a need on an address, or on none if addr is not valid.
func (m *matcher) move(n *need, addr netip.Addr) {
	m.log = append(m.log, move{n, n.addr})
	if from := n.addr; from.IsValid() {
		m.planned[from] = slices.DeleteFunc(m.planned[from], func(other *need) bool { return other == n })
		if len(m.planned[from]) == 0 {
			m.rewind()
		}
	}
	n.addr = addr
	if addr.IsValid() {
		m.planned[addr] = append(m.planned[addr], n)
		m.addKey(n.request.Share, addr)
	}
}

// rewind makes the supplies offer an address again that has become vacant.
func (m *matcher) rewind() {
	for _, from := range m.supplies {
		m.spend(from.next)
		from.next = 0
	}
}

// placeAmong puts a need on the first of some addresses that displaces no other need.
func (m *matcher) placeAmong(n *need, addrs []netip.Addr) bool {
	for addr := range m.usable(n, addrs) {
		if len(m.conflicts(n, addr)) == 0 {
			m.move(n, addr)
			return true
		}
	}
	return false
}

// joinSharers moves needs that can have any address to a Service with their sharing key that cannot.
func (m *matcher) joinSharers() {
	anchored := func(addr netip.Addr) bool {
		return len(m.claims[addr].Holders) > 0 ||
			slices.ContainsFunc(m.planned[addr], func(n *need) bool { return len(n.requested) > 0 || slices.Contains(n.previous, addr) })
	}
	for _, n := range m.needs {
		if n.request.Share != "" && n.addr.IsValid() && !anchored(n.addr) {
			m.payer = n.request.Service.Namespace
			m.placeAmong(n, slices.DeleteFunc(m.shared(n), func(addr netip.Addr) bool { return !anchored(addr) }))
		}
	}
}

// placePartly puts a need on an address where only some of its ports are available. It leaves
// addresses whose holders are changing to a later plan, because the order of the writes would
// decide who gets the ports.
func (m *matcher) placePartly(n *need) {
	for _, addr := range m.explicit(n) {
		settled := len(m.planned[addr]) == 0 && len(m.claims[addr].Holders) == len(m.allocator.Claims[addr].Holders)
		if settled && m.check(n, addr) == somePortsInUse {
			m.move(n, addr)
			n.partial = true
			return
		}
	}
}
