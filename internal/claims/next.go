package claims

import (
	"fmt"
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
	// Release takes the Service out of the claim of Addr, which is kept for it if it was the last.
	Release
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

// Next returns the step that is due, and what keeps the Service from all that it wants. After each
// step it is asked again.
func (b Book) Next(s State) (Step, []Problem) {
	held := b.HeldBy(s.Name)
	if s.Service == nil {
		if len(s.Shown) > 0 {
			return Step{Do: Show}, nil
		}
		return takeBack(slices.Concat(held, slices.Collect(maps.Keys(s.Serving))), s.Serving), nil
	}
	wanted, take, problems := b.wanted(*s.Service, held)
	if take.IsValid() {
		return Step{Do: Take, Addr: take, Pool: b.poolOf(*s.Service, take), Holder: b.holder(*s.Service, take)}, problems
	}
	for _, addr := range wanted {
		holder := b.holder(*s.Service, addr)
		if len(holder.Ports) < len(s.Service.Ports) {
			problems = append(problems, b.taken(*s.Service, addr, holder))
		}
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
	return takeBack(surplus, s.Serving), problems
}

// HeldBy returns, in order, the addresses that a Service has.
func (b Book) HeldBy(name types.NamespacedName) []netip.Addr {
	var held []netip.Addr
	for addr, claim := range b.Claims {
		if _, holds := claim.of(name); holds {
			held = append(held, addr)
		}
	}
	return inOrder(held)
}

// wanted returns, in order, the addresses that a Service is to have, of those that it has. If it
// is to have another one, that is what to take. It gives nothing up before that is there.
func (b Book) wanted(s Service, held []netip.Addr) (wanted []netip.Addr, take netip.Addr, problems []Problem) {
	for _, family := range s.Families {
		has := slices.DeleteFunc(slices.Clone(held), func(addr netip.Addr) bool { return FamilyOf(addr) != family })
		if keep := b.fitting(s, family, has); keep.IsValid() {
			wanted = append(wanted, keep)
			continue
		}
		addr, problem := b.choose(s, family)
		if problem == nil {
			return nil, addr, problems
		}
		problems = append(problems, *problem)
		if len(has) > 0 {
			wanted = append(wanted, has[0])
		}
	}
	return inOrder(wanted), take, problems
}

// fitting returns the address, of those that a Service has of a family, that is what it asks for.
// A range that has changed since takes nothing away.
func (b Book) fitting(s Service, family Family, has []netip.Addr) netip.Addr {
	asked := s.asksFor(family)
	for _, addr := range asked {
		if slices.Contains(has, addr) {
			return addr
		}
	}
	if len(asked) > 0 || len(has) == 0 {
		return netip.Addr{}
	}
	for _, addr := range has {
		if b.avoids(s, addr) {
			continue
		}
		if now, _ := b.Claims[addr].of(s.Service); s.Range == "" || now.Range == s.Range || b.isNamed(s, addr) {
			return addr
		}
	}
	return netip.Addr{}
}

// holder returns what is to be in the claim of an address: the Service with all of its ports that
// nobody else has there.
func (b Book) holder(s Service, addr netip.Addr) Holder {
	holder := s.Holder
	if !b.isNamed(s, addr) {
		// It stays what it was when the address was given, whatever the Service asks for since.
		now, _ := b.Claims[addr].of(s.Service)
		holder.Range = now.Range
	}
	holder.Ports = b.Claims[addr].free(s.Holder)
	return holder
}

// taken says which ports others have.
func (b Book) taken(s Service, addr netip.Addr, has Holder) Problem {
	missing := slices.DeleteFunc(slices.Clone(s.Ports), func(p Port) bool { return slices.Contains(has.Ports, p) })
	return Problem{FamilyOf(addr), ReasonPortInUse, fmt.Sprintf("%s on %s is used by %s", missing[0], addr, namesOf(b.Claims[addr].Holders, s.Service))}
}

// serve returns what makes the VirtualServers of the addresses right.
func (b Book) serve(s State, wanted []netip.Addr) Step {
	for _, addr := range wanted {
		ports := b.holder(*s.Service, addr).Ports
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
func takeBack(addrs []netip.Addr, serving map[netip.Addr]Serving) Step {
	if len(addrs) == 0 {
		return Step{}
	}
	addr := slices.MinFunc(addrs, netip.Addr.Compare)
	if _, there := serving[addr]; there {
		return Step{Do: Withdraw, Addr: addr}
	}
	return Step{Do: Release, Addr: addr}
}
