package ipam

import (
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// Action is what a Step does. Each is one write.
type Action int

// The actions, in the order in which they give an address and then take another one back.
const (
	// Nothing: all is as it should be.
	Nothing Action = iota
	// Take makes Holder a holder of Addr. It creates the AddressClaim if the book has none.
	Take
	// Serve makes the VirtualServer of Addr, or changes it, to serve Ports.
	Serve
	// Note writes Addresses on the Service, for whoever restores it from a backup.
	Note
	// Show writes Addresses into the Service's status.
	Show
	// Withdraw deletes the VirtualServer of Addr.
	Withdraw
	// Release removes the Service from the holders of Addr.
	Release
	// Replan writes nothing. The Service needs an address, and the plan has no current decision about it.
	Replan
)

// Takes says whether an action takes something away. What it rests on has to be read from the API
// server and not from a cache: that may miss a Service, or a claim.
func (a Action) Takes() bool { return a == Withdraw || a == Release }

// Step is what to do next for a Service.
type Step struct {
	Do   Action
	Addr netip.Addr
	// Pool is the DirectorPool of an address that is taken.
	Pool      string
	Holder    Holder
	Ports     []Port
	Addresses []netip.Addr
	// Requested is set in a Take of an address that the Service names.
	Requested bool
	// Reserve is set in a Release after which the address stays reserved for the Service.
	Reserve bool
}

// State is what is written about a Service.
type State struct {
	Name types.NamespacedName
	// Service is what it wants; nil if it is gone, or is to have no address any more.
	Service *Service
	// Serving are the VirtualServers that it has, by their addresses.
	Serving map[netip.Addr]Serving
	// Noted are the addresses that are written on it, Shown those in its status.
	Noted, Shown []netip.Addr
}

// Serving is a VirtualServer of a Service.
type Serving struct {
	// Owner is the UID of the Service that owns it.
	Owner types.UID
	Ports []Port
	// Outdated says that something else of it is not as the Service wants it.
	Outdated bool
	// Announced says that a director answers for the address.
	Announced bool
}

// Next returns the next step for a Service, and the parts of its request that are not satisfied.
// The caller repeats it after each step. It never returns Replan for a plan of the current state.
func (b Allocator) Next(s State, plan Plan) (Step, []Problem) {
	held := b.HeldBy(s.Name)
	if s.Service == nil {
		if len(s.Shown) > 0 {
			return Step{Do: Show}, nil
		}
		return s.takeBack(slices.Concat(held, slices.Collect(maps.Keys(s.Serving)))), nil
	}
	wanted, step, problems := b.wanted(s.Service, held, plan)
	if step.Do != Nothing {
		return step, problems
	}
	for _, addr := range wanted {
		holder := b.holder(s.Service, addr)
		problems = append(problems, b.review(s.Service, addr, holder)...)
		if now, _ := b.Claims[addr].of(s.Name); !now.equal(holder) {
			return Step{Do: Take, Addr: addr, Pool: b.Claims[addr].Pool, Holder: holder}, problems
		}
	}
	if step := b.serve(s, wanted); step.Do != Nothing {
		return step, problems
	}
	shown := s.toShow(wanted, held)
	if noted := s.toNote(shown); !slices.Equal(noted, inOrder(s.Noted)) {
		return Step{Do: Note, Addresses: noted}, problems
	}
	if !slices.Equal(shown, inOrder(s.Shown)) {
		return Step{Do: Show, Addresses: shown}, problems
	}
	surplus := slices.DeleteFunc(slices.Concat(held, slices.Collect(maps.Keys(s.Serving))), func(addr netip.Addr) bool {
		return slices.Contains(wanted, addr) || slices.Contains(shown, addr)
	})
	return s.takeBack(surplus), problems
}

// wanted returns the addresses that a Service keeps, sorted, or else the step by which it gets another.
// A Service keeps its old address until it has the new one, unless the plan has it yield.
func (b Allocator) wanted(s *Service, held []netip.Addr, plan Plan) (wanted []netip.Addr, step Step, problems []Problem) {
	for _, family := range s.Families {
		has := ofFamily(held, family)
		if keep := b.fitting(s, family, has); keep.IsValid() {
			wanted = append(wanted, keep)
			continue
		}
		if s.Frozen {
			continue
		}
		o, current := plan.outcomeFor(b, s, family)
		if !current {
			return nil, Step{Do: Replan}, nil
		}
		if o.ready {
			return nil, Step{Do: Take, Addr: o.addr, Pool: b.poolOf(s, o.addr), Holder: b.holder(s, o.addr), Requested: s.names(o.addr)}, problems
		}
		problems = append(problems, o.problem)
		if len(has) > 0 && !o.yield {
			wanted = append(wanted, s.preferred(has))
		}
	}
	forgiveFamily(s, wanted, problems)
	return inOrder(wanted), Step{}, problems
}

// preferred returns the address that clients know, or else the first, of a list that is not empty.
func (s *Service) preferred(has []netip.Addr) netip.Addr {
	return has[max(0, slices.IndexFunc(has, func(addr netip.Addr) bool { return slices.Contains(s.Before, addr) }))]
}

// fitting returns the address that satisfies a Service's request, among those that it has of a family.
// A range that has changed since the assignment takes nothing away.
func (b Allocator) fitting(s *Service, family Family, has []netip.Addr) netip.Addr {
	pinned := s.pinned(family)
	fits := slices.DeleteFunc(slices.Clone(has), func(addr netip.Addr) bool {
		now, _ := b.Claims[addr].of(s.Service)
		switch {
		case s.Frozen:
			return false
		case len(has) > 1 && addr != s.preferred(has) && len(b.Claims[addr].availablePorts(s, b.Now)) == 0:
			return true // Without a port the address is never announced, so the move would never end.
		case pinned:
			return !s.asks(addr)
		default:
			return b.avoids(s, addr) || now.Range != s.Range && !b.mayKeep(s, addr)
		}
	})
	if len(fits) == 0 {
		return netip.Addr{}
	}
	return s.preferred(fits)
}

// holder returns the entry of a Service in the claim of an address.
func (b Allocator) holder(s *Service, addr netip.Addr) Holder {
	holder := s.Holder
	now, _ := b.Claims[addr].of(s.Service)
	if !b.isNamed(s, addr) {
		holder.Range = now.Range
	}
	if s.Frozen {
		holder.Share = now.Share
	}
	holder.Ports = b.Claims[addr].availablePorts(s, b.Now)
	return holder
}

// serve returns what makes the VirtualServers of the addresses right.
func (b Allocator) serve(s State, wanted []netip.Addr) Step {
	for _, addr := range wanted {
		ports := b.holder(s.Service, addr).Ports
		now, there := s.Serving[addr]
		switch {
		case len(ports) == 0 && there:
			return Step{Do: Withdraw, Addr: addr}
		case len(ports) > 0 && (!there || now.Outdated || now.Owner != s.Service.UID || !slices.Equal(now.Ports, ports)):
			return Step{Do: Serve, Addr: addr, Ports: ports}
		}
	}
	return Step{}
}

// toShow returns, in order, the addresses that belong into the status: one of each family, the one
// before until a director answers for the new one. What was shown once is not taken away because
// no director answers at the moment.
func (s State) toShow(wanted, held []netip.Addr) []netip.Addr {
	var shown []netip.Addr
	for _, addr := range wanted {
		if s.Serving[addr].Announced || slices.Contains(s.Shown, addr) {
			shown = append(shown, addr)
			continue
		}
		for _, before := range s.Shown {
			if FamilyOf(before) == FamilyOf(addr) && slices.Contains(held, before) {
				shown = append(shown, before)
				break
			}
		}
	}
	return inOrder(shown)
}

// toNote returns, in order, the addresses that clients may know: those to be shown, and of the Service's
// other families what is noted already. A restored Service has only its note until a director answers.
func (s State) toNote(shown []netip.Addr) []netip.Addr {
	return inOrder(append(slices.DeleteFunc(slices.Clone(s.Noted), func(addr netip.Addr) bool {
		replaced := slices.ContainsFunc(shown, func(now netip.Addr) bool { return FamilyOf(now) == FamilyOf(addr) })
		return replaced || !slices.Contains(s.Service.Families, FamilyOf(addr))
	}), shown...))
}

// takeBack returns the next step by which a Service gives addresses up.
func (s State) takeBack(addrs []netip.Addr) Step {
	if len(addrs) == 0 {
		return Step{}
	}
	addr := slices.MinFunc(addrs, netip.Addr.Compare)
	if _, there := s.Serving[addr]; there {
		return Step{Do: Withdraw, Addr: addr}
	}
	return Step{Do: Release, Addr: addr, Reserve: s.Service.reserves(addr)}
}
