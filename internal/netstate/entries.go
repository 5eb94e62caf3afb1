package netstate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// unit returns the key that the address belongs to.
func (k AddressKey) unit() Key { return Key{Addr: k.Addr} }

// String returns the entry as the text form writes it.
func (k AddressKey) String() string { return fmt.Sprintf("address %s dev %s", k.Addr, k.Link) }

func compareAddresses(a, b AddressKey) int {
	return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Link, b.Link))
}

// unit returns the key that the service belongs to.
func (k ServiceKey) unit() Key { return k.Key }

// Unmarked returns the service of the same name that is not marked.
func (k ServiceKey) Unmarked() ServiceKey {
	k.Marked = false
	return k
}

// String returns the entry as the text form writes it.
func (k ServiceKey) String() string { return "service " + k.name() }

// name is protocol, address and port, or the mark alone.
func (k ServiceKey) name() string {
	if k.Key.Mark != 0 {
		return "fwmark " + strconv.FormatUint(uint64(k.Key.Mark), 10)
	}
	return markedName(k.Marked) + protocolName(k.Protocol) + " " + netip.AddrPortFrom(k.Key.Addr, k.Port).String()
}

func markedName(marked bool) string {
	if marked {
		return "marked "
	}
	return ""
}

func compareMarked(a, b bool) int {
	return cmp.Compare(len(markedName(a)), len(markedName(b)))
}

// protocolName is one word, unlike Protocol.String of an unknown protocol.
func protocolName(p Protocol) string {
	return strings.ReplaceAll(p.String(), " ", "-")
}

func compareServices(a, b ServiceKey) int {
	return cmp.Or(a.Key.Compare(b.Key), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port),
		compareMarked(a.Marked, b.Marked))
}

// unit returns the key that the destination belongs to.
func (k DestinationKey) unit() Key { return k.Service.Key }

// String returns the entry as the text form writes it.
func (k DestinationKey) String() string {
	return "destination " + k.Service.name() + " " + netip.AddrPortFrom(k.Addr, k.Port).String()
}

func compareDestinations(a, b DestinationKey) int {
	return cmp.Or(compareServices(a.Service, b.Service), a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
}

// isService says whether the entry lets a service through, rather than drop
// what is none.
func (k GuardKey) isService() bool { return k.Protocol != 0 || k.Port != 0 }

// unit returns the key that the guard's entry belongs to.
func (k GuardKey) unit() Key { return Key{Addr: k.VIP} }

// String returns the entry as the text form writes it.
func (k GuardKey) String() string {
	if !k.isService() {
		return "guard " + k.VIP.String()
	}
	service := protocolName(k.Protocol) + " " + netip.AddrPortFrom(k.VIP, k.Port).String()
	if k.Refused != "" {
		return "guard refuses " + service + " to " + string(k.Refused)
	}
	if k.Proxied {
		return "guard proxied " + service
	}
	if k.Internal {
		return "guard internal " + service
	}
	if k.Further() {
		service += " for " + protocolName(k.For.Protocol) + " " + strconv.Itoa(int(k.For.Number))
	}
	return "guard " + markedName(k.Marked) + service
}

// qualifies says that the entry says more of a service than that it is let through. Without it the
// service must not be let through.
func (k GuardKey) qualifies() bool { return k.Refused != "" || k.Proxied || k.Internal }

// Further says that the entry gives a further port to a marked service: see For.
func (k GuardKey) Further() bool { return k.For != ServicePort{} }

// opens says that the entry lets a port through.
func (k GuardKey) opens() bool { return k.Further() || k.isService() && !k.Marked && !k.qualifies() }

// service returns the service that an entry of the guard marks packets for, or
// the unmarked one that it lets through.
func (k GuardKey) service() ServiceKey {
	if k.Further() {
		k.Protocol, k.Port = k.For.Protocol, k.For.Number
	}
	return ServiceKey{Key: Key{Addr: k.VIP}, Protocol: k.Protocol, Port: k.Port, Marked: k.Marked}
}

// Serves says whether the state has a service behind an entry of the guard: the
// marked one for an entry that marks, either for one that lets through.
func (s State) Serves(k GuardKey) bool {
	service := k.service()
	_, there := s.Services[service]
	if !there && !k.Marked {
		service.Marked = true
		_, there = s.Services[service]
	}
	return there
}

func compareGuard(a, b GuardKey) int {
	return cmp.Or(a.VIP.Compare(b.VIP), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port),
		compareMarked(a.Marked, b.Marked), cmp.Compare(a.Refused, b.Refused), compareMarked(a.Proxied, b.Proxied),
		compareMarked(a.Internal, b.Internal), cmp.Compare(a.For.Protocol, b.For.Protocol), cmp.Compare(a.For.Number, b.For.Number))
}

// Keys returns the keys that have an entry in the state, in the order of
// Key.Compare.
func (s State) Keys() []Key {
	set := map[Key]bool{}
	collectKeys(set, s.Guard)
	collectKeys(set, s.Addresses)
	collectKeys(set, s.Services)
	collectKeys(set, s.Destinations)
	return slices.SortedFunc(maps.Keys(set), Key.Compare)
}

func collectKeys[K entry, V any](set map[Key]bool, entries map[K]V) {
	for k := range entries {
		set[k.unit()] = true
	}
}

// Of returns a copy of the part of the state that belongs to key.
func (s State) Of(key Key) State {
	keep := func(k Key) bool { return k == key }
	return State{
		Guard:        filter(s.Guard, keep),
		Addresses:    filter(s.Addresses, keep),
		Services:     filter(s.Services, keep),
		Destinations: filter(s.Destinations, keep),
	}
}

// Sharing returns the state with the maps of another where they are equal, so that both
// take the memory of one. Neither may be changed any more.
func (s State) Sharing(with State) State {
	return State{
		Guard: shared(s.Guard, with.Guard), Addresses: shared(s.Addresses, with.Addresses),
		Services: shared(s.Services, with.Services), Destinations: shared(s.Destinations, with.Destinations),
	}
}

func shared[K, V comparable](entries, with map[K]V) map[K]V {
	if maps.Equal(entries, with) {
		return with
	}
	return entries
}

// Clone returns a copy that shares nothing with the state.
func (s State) Clone() State {
	all := func(Key) bool { return true }
	return State{
		Guard:        filter(s.Guard, all),
		Addresses:    filter(s.Addresses, all),
		Services:     filter(s.Services, all),
		Destinations: filter(s.Destinations, all),
	}
}

func filter[K entry, V any](entries map[K]V, keep func(Key) bool) map[K]V {
	kept := map[K]V{}
	for k, v := range entries {
		if keep(k.unit()) {
			kept[k] = v
		}
	}
	return kept
}

// Perform does to the state what op does to a kernel, so that a model can be
// kept of one. It checks nothing: a kernel refuses a destination without its
// service, Perform does not.
func (s State) Perform(op Op) {
	switch c := op.(type) {
	case GuardChange:
		perform(s.Guard, c)
	case AddressChange:
		perform(s.Addresses, c)
	case ServiceChange:
		perform(s.Services, c)
	case DestinationChange:
		perform(s.Destinations, c)
	}
}

func perform[K entry, V comparable](entries map[K]V, c Change[K, V]) {
	if c.Verb == Del {
		delete(entries, c.Entry)
		return
	}
	entries[c.Entry] = c.Value
}
