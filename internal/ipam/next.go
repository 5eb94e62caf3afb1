package ipam

import (
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// Action is the kind of a Step. Each action is at most one write.
type Action int

// The actions, in the order in which they assign a new address and release an old one.
const (
	// Nothing means that no write is needed.
	Nothing Action = iota
	// Take adds Holder to the AddressClaim of Addr, which it creates if necessary.
	Take
	// ApplyServer creates or updates the VirtualServer of Addr, with Ports.
	ApplyServer
	// Record writes Addresses into an annotation of the Service, so that backups include them.
	Record
	// Publish writes Addresses into the Service's status.
	Publish
	// DeleteServer deletes the VirtualServer of Addr.
	DeleteServer
	// Release removes the Service from the holders of Addr.
	Release
	// Replan writes nothing. The Service needs an address, and the plan has no current decision about it.
	Replan
)

// Destructive reports whether an action removes something. Such a step must be based on a live
// read, because a cache may lack a Service or an AddressClaim.
func (a Action) Destructive() bool { return a == DeleteServer || a == Release }

// Step is the next write for a Service.
type Step struct {
	Action Action
	Addr   netip.Addr
	// Pool is the DirectorPool of the address in a Take.
	Pool      string
	Holder    Holder
	Ports     []Port
	Addresses []netip.Addr
	// Kept are the existing addresses that a Publish leaves in the status, because the Service waits for them.
	Kept []netip.Addr
	// Retired are the addresses that a Publish removes from the status, and that have left all ranges under FollowRanges.
	Retired []netip.Addr
	// Requested is set in a Take of an address that the Service requests or had before.
	Requested bool
	// Reserve is set in a Release after which the address stays reserved for the Service.
	Reserve bool
	// Discard is set in a Release after which the claim is deleted if it is empty. No Service can get the address
	// again, and claims would otherwise accumulate with each change of the ranges.
	Discard bool
}

// State is the stored state of a Service.
type State struct {
	Name types.NamespacedName
	// Service is its request. It is nil if the Service is deleted or no longer needs an address.
	Service *Service
	// Servers are its VirtualServers, by address.
	Servers map[netip.Addr]Server
	// Recorded are the addresses in its annotation, and Published those in its status.
	Recorded, Published []netip.Addr
	// SkipRecord is set if the annotation cannot be kept. Addresses are then published without it.
	SkipRecord bool
}

// Server is the state of a Service's VirtualServer.
type Server struct {
	// Owner is the UID of the Service that owns it.
	Owner types.UID
	Ports []Port
	// Outdated is set if another field differs from what the Service requires.
	Outdated bool
	// Announced is set if a director announces the address.
	Announced bool
}

// Next returns the next step for a Service, and the parts of its request that are not satisfied.
// The caller repeats it after each step. It never returns Replan for a plan of the current state.
func (a Allocator) Next(s State, plan Plan) (Step, []Problem) {
	held := a.HeldBy(s.Name)
	if s.Service == nil {
		if len(s.Published) > 0 {
			// The address leaves the status before it is released, so that two Services never show it at once.
			return Step{Action: Publish}, nil
		}
		return s.releaseStep(slices.Concat(held, slices.Collect(maps.Keys(s.Servers)))), nil
	}
	// A Service that is deleted and recreated between two reconciles finds the claims of its predecessor. It must not
	// inherit an address that it could not get as a new Service.
	if stale := a.staleAddresses(s.Service, held); len(stale) > 0 {
		return s.releaseStep(stale), nil
	}
	desired, step, problems := a.desiredAddresses(s.Service, held, plan)
	if step.Action != Nothing {
		return step, problems
	}
	for _, addr := range desired {
		holder := a.holder(s.Service, addr)
		problems = append(problems, a.review(s.Service, addr, holder)...)
		if current, _ := a.Claims[addr].holder(s.Name); !current.equal(holder) {
			return Step{Action: Take, Addr: addr, Pool: a.Claims[addr].Pool, Holder: holder}, problems
		}
	}
	// The claims come first, because directors accept a generated VirtualServer only if the AddressClaim names its
	// Service.
	if step := a.serverStep(s, desired); step.Action != Nothing {
		return step, problems
	}
	// Clients use an address as soon as it is in the status, so it is published only when a director announces it. The
	// annotation precedes the status, so that a backup has every address that clients may know.
	published := s.toPublish(desired, held)
	if recorded := s.toRecord(published); !s.SkipRecord && !slices.Equal(recorded, sortedUnique(s.Recorded)) {
		return Step{Action: Record, Addresses: recorded}, problems
	}
	kept, abandoned := a.otherFamily(s.Service, published)
	hasLeftover := len(published) > 0 && len(abandoned) > 0
	if hasLeftover || !slices.Equal(published, sortedUnique(s.Published)) {
		return Step{Action: Publish, Addresses: published, Kept: kept, Retired: a.retiredFrom(s.Service, held, published)}, problems
	}
	if step := s.formerServerStep(published); step.Action != Nothing {
		return step, problems
	}
	// An old address is released last, when the status no longer sends clients to it.
	surplus := slices.DeleteFunc(slices.Concat(held, slices.Collect(maps.Keys(s.Servers))), func(addr netip.Addr) bool {
		return slices.Contains(desired, addr) || slices.Contains(published, addr)
	})
	step = s.releaseStep(surplus)
	step.Discard = step.Action == Release && a.retired(step.Addr)
	return step, problems
}

// staleAddresses returns the addresses that a deleted Service of the same name still holds, and that
// no range offers any longer. A Service keeps one that it requests, or that its backup lists.
func (a Allocator) staleAddresses(s *Service, held []netip.Addr) []netip.Addr {
	inherited := slices.DeleteFunc(slices.Clone(held), func(addr netip.Addr) bool {
		holder, _ := a.Claims[addr].holder(s.Service)
		return holder.UID == s.UID || s.mentions(addr)
	})
	return a.Outside(s.Service, inherited)
}

// desiredAddresses returns the addresses that a Service keeps, sorted, or else the step by which it
// gets another. A Service keeps its old address until it has the new one, unless the plan makes it
// yield.
func (a Allocator) desiredAddresses(s *Service, held []netip.Addr, plan Plan) (desired []netip.Addr, step Step, problems []Problem) {
	for _, family := range s.Families {
		has := ofFamily(held, family)
		if keep := a.fitting(s, family, has); keep.IsValid() {
			desired = append(desired, keep)
			continue
		}
		if s.Frozen {
			continue
		}
		o, current := plan.outcomeFor(a, s, family)
		if !current {
			return nil, Step{Action: Replan}, nil
		}
		if o.ready {
			return nil, Step{Action: Take, Addr: o.addr, Pool: a.poolOf(s, o.addr), Holder: a.holder(s, o.addr), Requested: s.mentions(o.addr)}, problems
		}
		problems = append(problems, o.problem)
		if len(has) > 0 && !o.yield {
			desired = append(desired, s.preferred(has))
		}
	}
	a.relaxMissingFamily(s, desired, problems)
	return sortedUnique(desired), Step{}, append(problems, a.ignoredExternal(s, desired)...)
}

// preferred returns the address that clients know, or else the first. The list must not be empty.
func (s *Service) preferred(has []netip.Addr) netip.Addr {
	return has[max(0, slices.IndexFunc(has, func(addr netip.Addr) bool { return slices.Contains(s.Previous, addr) }))]
}

// fitting returns the address that satisfies a Service's request, among those that it has of a family.
// A range that has changed since the assignment takes nothing away, except with FollowRanges.
func (a Allocator) fitting(s *Service, family Family, has []netip.Addr) netip.Addr {
	pinned := s.pinned(family)
	fits := slices.DeleteFunc(slices.Clone(has), func(addr netip.Addr) bool {
		current, _ := a.Claims[addr].holder(s.Service)
		switch {
		case s.Frozen:
			return false
		case len(has) > 1 && addr != s.preferred(has) && len(a.Claims[addr].availablePorts(s, a.Now)) == 0:
			return true // Without a port the address is never announced, so the move would never end.
		case pinned:
			return !s.requests(addr)
		default:
			wantsOtherRange := current.Range != s.Range && !a.mayKeep(s, addr)
			return wantsOtherRange || a.avoids(s, addr) || a.mustLeave(s, addr)
		}
	})
	if len(fits) == 0 {
		return netip.Addr{}
	}
	return s.preferred(fits)
}

// holder returns the entry of a Service in the claim of an address.
func (a Allocator) holder(s *Service, addr netip.Addr) Holder {
	holder := s.Holder
	current, holds := a.Claims[addr].holder(s.Service)
	// An address that is adopted from outside the requested range counts as part of it, so that it stays.
	adopted := !holds && !s.requests(addr) && !a.mayKeep(s, addr)
	if !a.inRequestedRange(s, addr) && !adopted {
		holder.Range = current.Range
	}
	if s.Frozen {
		holder.Share = current.Share
	}
	holder.Ports = a.Claims[addr].availablePorts(s, a.Now)
	return holder
}

// serverStep returns the next step that brings the VirtualServers of the addresses up to date.
func (a Allocator) serverStep(s State, desired []netip.Addr) Step {
	for _, addr := range desired {
		ports := a.holder(s.Service, addr).Ports
		current, exists := s.Servers[addr]
		switch {
		case len(ports) == 0 && exists:
			return Step{Action: DeleteServer, Addr: addr}
		case len(ports) > 0 && (!exists || current.Outdated || current.Owner != s.Service.UID || !slices.Equal(current.Ports, ports)):
			return Step{Action: ApplyServer, Addr: addr, Ports: ports}
		}
	}
	return Step{}
}

// formerServerStep updates the VirtualServer of an address that a Service is leaving. The move can take
// indefinitely, and the old address must follow restrictions such as source ranges until it ends.
func (s State) formerServerStep(published []netip.Addr) Step {
	for _, addr := range published {
		if !s.Servers[addr].Outdated {
			continue
		}
		ports := slices.DeleteFunc(slices.Clone(s.Servers[addr].Ports), func(port Port) bool { return !slices.Contains(s.Service.Ports, port) })
		if len(ports) == 0 {
			return Step{Action: DeleteServer, Addr: addr}
		}
		return Step{Action: ApplyServer, Addr: addr, Ports: ports}
	}
	return Step{}
}

// toPublish returns the addresses for the status, sorted, with one for each family. An old address
// stays until a director announces the new one. A published address stays even while no director
// announces it.
func (s State) toPublish(desired, held []netip.Addr) []netip.Addr {
	var published []netip.Addr
	// The status can have an address with an outdated ipMode, which Published omits. Clients still use that address, so
	// the annotation serves to find it.
	announced := slices.DeleteFunc(slices.Clone(s.Recorded), func(addr netip.Addr) bool { return !s.Servers[addr].Announced })
	for _, addr := range desired {
		if s.Servers[addr].Announced || slices.Contains(s.Published, addr) {
			published = append(published, addr)
			continue
		}
		for _, before := range slices.Concat(s.Published, announced) {
			if FamilyOf(before) == FamilyOf(addr) && slices.Contains(held, before) {
				published = append(published, before)
				break
			}
		}
	}
	return sortedUnique(published)
}

// toRecord returns the addresses that clients may know, sorted: those to publish, plus the recorded
// ones of the Service's other families. A restored Service has only its annotation until a director
// announces the address.
func (s State) toRecord(published []netip.Addr) []netip.Addr {
	return sortedUnique(append(slices.DeleteFunc(slices.Clone(s.Recorded), func(addr netip.Addr) bool {
		replaced := slices.ContainsFunc(published, func(other netip.Addr) bool { return FamilyOf(other) == FamilyOf(addr) })
		return replaced || !slices.Contains(s.Service.Families, FamilyOf(addr))
	}), published...))
}

// releaseStep returns the next step by which a Service gives up addresses.
func (s State) releaseStep(addrs []netip.Addr) Step {
	if len(addrs) == 0 {
		return Step{}
	}
	addr := slices.MinFunc(addrs, netip.Addr.Compare)
	if _, exists := s.Servers[addr]; exists {
		// Another Service can take the address as soon as it is released, so its VirtualServer must be gone by then.
		return Step{Action: DeleteServer, Addr: addr}
	}
	return Step{Action: Release, Addr: addr, Reserve: s.Service.reserves(addr)}
}
