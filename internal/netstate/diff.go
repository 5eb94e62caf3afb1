package netstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Verb is what an operation does to an entry.
type Verb uint8

// The zero Verb is invalid, so that a forgotten verb does nothing.
const (
	// Add creates an entry.
	Add Verb = iota + 1
	// Set edits an entry in place, and keeps its connections.
	Set
	// Del removes an entry.
	Del
	// Move makes a destination the last of its service, and keeps its value and its connections.
	Move
)

// String returns the verb in lower case.
func (v Verb) String() string {
	switch v {
	case Add:
		return "add"
	case Set:
		return "set"
	case Del:
		return "del"
	case Move:
		return "move"
	default:
		return fmt.Sprintf("verb %d", uint8(v))
	}
}

// Op is one operation on a state: a GuardChange, AddressChange, ServiceChange or DestinationChange.
type Op interface {
	fmt.Stringer
	// Key returns the unit of work that the operation belongs to.
	Key() Key
}

// entry is the constraint for the keys of State's maps.
type entry interface {
	comparable
	fmt.Stringer
	key() Key
}

// Change adds, edits or removes Entry. Value is the new value, or the old one for Del.
type Change[K entry, V comparable] struct {
	Verb  Verb
	Entry K
	Value V
}

type (
	// GuardChange is an operation on an entry of the guard.
	GuardChange = Change[GuardKey, Present]
	// AddressChange is an operation on an address.
	AddressChange = Change[AddressKey, Address]
	// ServiceChange is an operation on an IPVS service.
	ServiceChange = Change[ServiceKey, Service]
	// DestinationChange is an operation on a destination of a service.
	DestinationChange = Change[DestinationKey, Destination]
)

// Key returns the key that the entry belongs to.
func (c Change[K, V]) Key() Key { return c.Entry.key() }

// String returns the verb and the entry in text form, for example "set destination TCP 192.0.2.1:80
// 10.0.0.7:80".
func (c Change[K, V]) String() string {
	return c.Verb.String() + " " + c.Entry.String()
}

// phase orders the operations of one key, as Diff documents.
type phase uint8

const (
	kernelStopsAnswering phase = iota
	guardDisabled
	guardClosesRange
	guardRemarks
	guardAdmits
	guardRefuses
	guardReopens
	guardCloses
	guardDrops
	addressIn
	serviceIn
	destinationIn
	guardMarks
	destinationQuiesce
	guardOpens
	destinationOut
	serviceOut
	kernelAnswers
	addressOut
	guardStopsDropping
)

type step struct {
	phase phase
	op    Op
}

// Diff returns the operations that turn have into want. It leaves equal entries alone, and edits
// entries instead of recreating them.
//
// The order within each key is part of the contract:
//   - Setup: the VIP's guard entry, which drops traffic to other ports; the VIP on DummyLink;
//     services; new and edited destinations; the guard entries that open the services; the VIP on
//     other links, where the kernel answers ARP for it.
//   - Teardown is the reverse.
//   - Destinations are quiesced and then deleted only after new ones are added and remaining ones
//     have their weight. Services are deleted after their destinations. So a service with a nonzero
//     weight before and after always has one.
//   - Source ranges apply from before a service opens until after it is deleted. The deletion of a
//     range and the addition of its replacement are adjacent, so one transaction leaves no gap.
//   - Marking starts or stops after new services and destinations are added, and before a new
//     service opens. So when a service becomes marked or unmarked, each packet finds one of the
//     two.
//   - The entries of a port range are deleted first, because a new range may overlap it.
//   - After a ruleset flush, the guard opens existing services before it drops other traffic. A
//     guard that is removed while its VIP stays stops dropping first. A working service has no gap.
//   - A service is closed while it is recreated or changes its scheduler: see Pauses.
//
// The caller uses a Progress per key to skip the operations that depend on a failed one. Then,
// whatever fails, no VIP exists without its guard, the guard opens no missing service, no
// destination is removed before its replacements exist, and no service waits for another.
//
// Keys are independent, and are ordered by Key.Compare. Within one step, entries are in canonical
// order (protocol and port of the service, then address and port of the destination), because some
// schedulers depend on the insertion order.
func Diff(have, want State) []Op { return diff(have, want, nil) }

// diff is Diff with additional Move operations.
func diff(have, want State, moves []step) []Op {
	steps := moves
	steps = appendChanges(steps, have.Guard, want.Guard, compareGuard, guardPhase(have, want))
	steps = appendPauses(steps, have, want)
	steps = appendChanges(steps, have.Addresses, want.Addresses, compareAddresses, addressPhase)
	steps = appendChanges(steps, have.Services, want.Services, compareServices,
		func(verb Verb, _ ServiceKey) phase { return pick(verb == Del, serviceOut, serviceIn) })
	steps = appendChanges(steps, have.Destinations, want.Destinations, compareDestinations, destinationPhase(want))

	slices.SortStableFunc(steps, func(a, b step) int {
		return cmp.Or(a.op.Key().Compare(b.op.Key()), cmp.Compare(a.phase, b.phase), compareIfDestinations(a.op, b.op))
	})
	if len(steps) == 0 {
		return nil
	}
	ops := make([]Op, len(steps))
	for i, s := range steps {
		ops[i] = s.op
	}
	return ops
}

// compareIfDestinations returns 0 unless both operations change destinations.
func compareIfDestinations(a, b Op) int {
	x, isDestination := a.(DestinationChange)
	y, both := b.(DestinationChange)
	if !isDestination || !both {
		return 0
	}
	return compareDestinations(x.Entry, y.Entry)
}

// appendChanges appends the differences between two maps, in the order of compare.
func appendChanges[K entry, V comparable](
	steps []step, have, want map[K]V, compare func(a, b K) int, phaseOf func(Verb, K) phase,
) []step {
	for _, k := range slices.SortedFunc(maps.Keys(want), compare) {
		verb := Add
		if was, ok := have[k]; ok {
			if was == want[k] {
				continue
			}
			verb = Set
		}
		steps = append(steps, step{phaseOf(verb, k), Change[K, V]{verb, k, want[k]}})
	}
	for _, k := range slices.SortedFunc(maps.Keys(have), compare) {
		if _, keep := want[k]; !keep {
			steps = append(steps, step{phaseOf(Del, k), Change[K, V]{Del, k, have[k]}})
		}
	}
	return steps
}

// Pauses reports whether Diff removes a guard entry only while it recreates the missing service, or changes its
// scheduler. IPVS rejects clients of a service that has no destinations yet (ip_vs_leave in ip_vs_core.c) or is between
// two schedulers (ip_vs_edit_service in ip_vs_ctl.c), whereas clients retransmit what the guard drops.
func Pauses(have, want State, k GuardKey) bool {
	_, open := have.Guard[k]
	_, stays := want.Guard[k]
	if !open || !stays || !k.opens() || !want.HasService(k) {
		return false
	}
	service := k.service()
	service.Marked = true
	return !have.HasService(k) || changesScheduler(have, want, service) || changesScheduler(have, want, service.Unmarked())
}

func changesScheduler(have, want State, service ServiceKey) bool {
	before, exists := have.Services[service]
	after, stays := want.Services[service]
	return exists && stays && before.Scheduler != after.Scheduler
}

// appendPauses appends the deletion and the addition of each entry for which Pauses is true.
func appendPauses(steps []step, have, want State) []step {
	var paused []GuardKey
	for k := range want.Guard {
		if Pauses(have, want, k) {
			paused = append(paused, k)
		}
	}
	slices.SortFunc(paused, compareGuard)
	for _, k := range paused {
		steps = append(steps, step{guardCloses, GuardChange{Verb: Del, Entry: k}}, step{guardOpens, GuardChange{Verb: Add, Entry: k}})
	}
	return steps
}

// guardPhase orders guard entries, which depend on the services before and after.
func guardPhase(have, want State) func(Verb, GuardKey) phase {
	return func(verb Verb, k GuardKey) phase {
		switch {
		case !k.isService() && verb == Del:
			// A VIP that stays loses this entry only when the guard is being disabled. If the entries of its ports
			// went first, the guard would drop the traffic of working services in between.
			if _, stays := want.Addresses[AddressKey{Link: DummyLink, Addr: k.VIP}]; stays {
				return guardDisabled
			}
			return guardStopsDropping
		case !k.isService():
			return guardDrops
		case k.EndPort != 0 && verb == Del:
			// The kernel rejects overlapping ranges in a set, so an old range must go before any is added.
			return pick(k.Qualifies(), guardAdmits, guardClosesRange)
		case k.Qualifies() && verb == Del:
			// If the port stays, a new source range may replace this one, and both changes must share a
			// transaction. If the port goes, its clients must be refused until the service is gone.
			return pick(want.hasPort(k), guardAdmits, guardStopsDropping)
		case k.Qualifies():
			return guardRefuses
		case k.IsExtraPort():
			return pick(verb == Del, guardCloses, guardOpens)
		case k.Marked:
			// Marked packets are lost unless their service exists, so marking normally waits for it. A service
			// that is already in the kernel lacks only its entry, as after a flush, and gets it early.
			return pick(verb != Del && have.HasService(k) && want.HasService(k), guardRemarks, guardMarks)
		case verb == Del:
			return guardCloses
		}
		// After a flush of the ruleset, IPVS keeps forwarding without the guard. The port of such a service must
		// be open again before the VIP's entry starts dropping all other traffic.
		return pick(have.HasService(k) && want.HasService(k), guardReopens, guardOpens)
	}
}

// destinationPhase puts destinations that stop getting connections after those that get them.
func destinationPhase(want State) func(Verb, DestinationKey) phase {
	return func(verb Verb, k DestinationKey) phase {
		switch {
		case verb == Del:
			return destinationOut
		case verb == Set && want.Destinations[k].Weight == 0:
			return destinationQuiesce
		default:
			return destinationIn
		}
	}
}

func addressPhase(verb Verb, k AddressKey) phase {
	if k.Link == DummyLink {
		return pick(verb == Del, addressOut, addressIn)
	}
	return pick(verb == Del, kernelStopsAnswering, kernelAnswers)
}

func pick[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}
