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

func (k AddressKey) key() Key { return Key{Addr: k.Addr} }

// String returns the entry in text form.
func (k AddressKey) String() string { return fmt.Sprintf("address %s dev %s", k.Addr, k.Link) }

func compareAddresses(a, b AddressKey) int {
	return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Link, b.Link))
}

func (k ServiceKey) key() Key { return k.Key }

// Unmarked returns the key with Marked cleared.
func (k ServiceKey) Unmarked() ServiceKey {
	k.Marked = false
	return k
}

// String returns the entry in text form.
func (k ServiceKey) String() string { return "service " + k.name() }

func (k ServiceKey) name() string {
	return markedName(k.Marked) + protocolName(k.Protocol) + " " + netip.AddrPortFrom(k.Key.Addr, k.Port).String()
}

func markedName(marked bool) string { return pick(marked, "marked ", "") }

func compareBools(a, b bool) int { return cmp.Compare(pick(a, 1, 0), pick(b, 1, 0)) }

// protocolName is Protocol.String as a single token, also for an unknown protocol.
func protocolName(p Protocol) string {
	return strings.ReplaceAll(p.String(), " ", "-")
}

func compareServices(a, b ServiceKey) int {
	return cmp.Or(a.Key.Compare(b.Key), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port),
		compareBools(a.Marked, b.Marked))
}

func (k DestinationKey) key() Key { return k.Service.Key }

// String returns the entry in text form.
func (k DestinationKey) String() string {
	return "destination " + k.Service.name() + " " + netip.AddrPortFrom(k.Addr, k.Port).String()
}

func compareDestinations(a, b DestinationKey) int {
	return cmp.Or(compareServices(a.Service, b.Service), a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
}

// isService reports whether the entry concerns a service rather than the whole VIP.
func (k GuardKey) isService() bool { return k.Protocol != 0 || k.Port != 0 }

func (k GuardKey) key() Key { return Key{Addr: k.VIP} }

// String returns the entry in text form.
func (k GuardKey) String() string {
	if !k.isService() {
		return "guard " + k.VIP.String()
	}
	service := protocolName(k.Protocol) + " " + netip.AddrPortFrom(k.VIP, k.Port).String()
	if k.EndPort != 0 {
		service += " through " + strconv.Itoa(int(k.EndPort))
	}
	if k.Refused != "" {
		return "guard refuses " + service + " to " + string(k.Refused)
	}
	if k.Limits() {
		text := fmt.Sprintf("guard limits %s to %d of %s %d", service, k.Limit.PerSecond, protocolName(k.Limit.Of.Protocol), k.Limit.Of.Number)
		if k.Limit.PerClient > 0 {
			text += fmt.Sprint(" ", perClient, " ", k.Limit.PerClient)
		}
		return text
	}
	for _, flag := range k.flags() {
		if *flag.set {
			return "guard " + flag.name + " " + service
		}
	}
	if k.IsExtraPort() {
		service += " for " + protocolName(k.For.Protocol) + " " + strconv.Itoa(int(k.For.Number))
	}
	return "guard " + markedName(k.Marked) + service
}

// guardFlag is a field of a GuardKey with its name in the text form.
type guardFlag struct {
	name string
	set  *bool
}

// flags returns the boolean fields that qualify a service. At most one is set.
func (k *GuardKey) flags() [5]guardFlag {
	return [...]guardFlag{{"proxied", &k.Proxied}, {"internal", &k.Internal}, {"masqueraded", &k.Masqueraded}, {"remote", &k.Remote}, {"stateful", &k.Stateful}}
}

// Qualifies reports whether the entry restricts or redirects a service. The service must not be
// opened without it.
func (k GuardKey) Qualifies() bool {
	return k.Refused != "" || k.Proxied || k.Internal || k.Masqueraded || k.Remote || k.Stateful || k.Limits()
}

// Limits reports whether the entry has a Limit.
func (k GuardKey) Limits() bool { return k.Limit.PerSecond > 0 }

// IsExtraPort reports whether the entry adds a port to a marked service: see GuardKey.For.
func (k GuardKey) IsExtraPort() bool { return k.For != ServicePort{} }

// opens reports whether the entry opens a port.
func (k GuardKey) opens() bool {
	return k.IsExtraPort() || k.isService() && !k.Marked && !k.Qualifies()
}

// service returns the service that the entry marks packets for, or the unmarked one that it opens.
func (k GuardKey) service() ServiceKey {
	if k.IsExtraPort() {
		k.Protocol, k.Port = k.For.Protocol, k.For.Number
	}
	return ServiceKey{Key: Key{Addr: k.VIP}, Protocol: k.Protocol, Port: k.Port, Marked: k.Marked}
}

// HasService reports whether the state has the service of a guard entry. An entry that marks needs
// the marked service; any other entry accepts both.
func (s State) HasService(k GuardKey) bool {
	service := k.service()
	_, exists := s.Services[service]
	if !exists && !k.Marked {
		service.Marked = true
		_, exists = s.Services[service]
	}
	return exists
}

func compareGuard(a, b GuardKey) int {
	return cmp.Or(a.VIP.Compare(b.VIP), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port),
		compareBools(a.Marked, b.Marked), cmp.Compare(a.Refused, b.Refused), compareBools(a.Proxied, b.Proxied),
		compareBools(a.Internal, b.Internal), cmp.Compare(a.For.Protocol, b.For.Protocol), cmp.Compare(a.For.Number, b.For.Number),
		cmp.Compare(a.Limit.PerSecond, b.Limit.PerSecond), cmp.Compare(a.Limit.PerClient, b.Limit.PerClient),
		cmp.Compare(a.Limit.Of.Protocol, b.Limit.Of.Protocol), cmp.Compare(a.Limit.Of.Number, b.Limit.Of.Number),
		cmp.Compare(a.EndPort, b.EndPort), compareBools(a.Masqueraded, b.Masqueraded), compareBools(a.Remote, b.Remote), compareBools(a.Stateful, b.Stateful))
}

// Keys returns the sorted keys that have an entry.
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
		set[k.key()] = true
	}
}

// Of returns a copy of the entries of one key.
func (s State) Of(key Key) State {
	keep := func(k Key) bool { return k == key }
	return State{
		Guard:        filter(s.Guard, keep),
		Addresses:    filter(s.Addresses, keep),
		Services:     filter(s.Services, keep),
		Destinations: filter(s.Destinations, keep),
	}
}

// ShareMaps returns s, reusing the maps of with that are equal, to save memory. Neither state may
// be modified afterwards.
func (s State) ShareMaps(with State) State {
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

// Clone returns a deep copy.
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
		if keep(k.key()) {
			kept[k] = v
		}
	}
	return kept
}

// Apply applies op to the state. Unlike the kernel it validates nothing, and so accepts a
// destination without a service.
func (s State) Apply(op Op) {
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
