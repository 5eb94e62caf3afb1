package kernel

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// index remembers which entries each key has, from the last audit and the operations since, so that
// Observe need not dump whole tables. Its contents are never reported without reading the kernel.
// It is safe for concurrent use.
type index struct {
	mu     sync.Mutex
	filled bool
	keys   map[netstate.Key]*keyIndex
	// audits counts the running audits. They may miss concurrent operations, so those are kept in
	// journal and replayed.
	audits  int
	journal []netstate.Op
}

// keyIndex lists the entries of one key. There are thousands of keys, most with one address and one
// service, and maps would take ten times the memory.
type keyIndex struct {
	guard     map[netstate.GuardKey]netstate.Present
	addresses []netstate.AddressKey
	services  []indexedService
}

// indexedService is a service and its expected number of destinations.
type indexedService struct {
	netstate.ServiceKey
	destinations int
}

func (p *keyIndex) empty() bool { return len(p.guard)+len(p.addresses)+len(p.services) == 0 }

// service returns the entry of a service, and adds it if necessary.
func (p *keyIndex) service(k netstate.ServiceKey) *indexedService {
	i := slices.IndexFunc(p.services, func(s indexedService) bool { return s.ServiceKey == k })
	if i < 0 {
		i = len(p.services)
		p.services = append(p.services, indexedService{ServiceKey: k})
	}
	return &p.services[i]
}

func (p *keyIndex) record(op netstate.Op) {
	switch change := op.(type) {
	case netstate.GuardChange:
		netstate.State{Guard: p.guard}.Apply(op)
	case netstate.AddressChange:
		p.addresses = slices.DeleteFunc(p.addresses, func(k netstate.AddressKey) bool { return k == change.Entry })
		if change.Verb != netstate.Del {
			p.addresses = append(p.addresses, change.Entry)
		}
	case netstate.ServiceChange:
		if change.Verb == netstate.Del {
			p.services = slices.DeleteFunc(p.services, func(s indexedService) bool { return s.ServiceKey == change.Entry })
		} else {
			p.service(change.Entry)
		}
	case netstate.DestinationChange:
		service := p.service(change.Entry.Service)
		switch change.Verb {
		case netstate.Add:
			service.destinations++
		case netstate.Del:
			service.destinations = max(service.destinations-1, 0)
		case netstate.Set, netstate.Move:
		}
	}
}

// get returns a copy of the entries of a key.
func (i *index) get(key netstate.Key) keyIndex {
	i.mu.Lock()
	defer i.mu.Unlock()
	p, ok := i.keys[key]
	if !ok {
		return keyIndex{}
	}
	return keyIndex{guard: maps.Clone(p.guard), addresses: slices.Clone(p.addresses), services: slices.Clone(p.services)}
}

// edit changes a key in place, so that the cost does not depend on its size. The caller holds mu.
func (i *index) edit(key netstate.Key, change func(*keyIndex)) {
	if i.keys == nil {
		i.keys = map[netstate.Key]*keyIndex{}
	}
	p := ensureKey(i.keys, key)
	change(p)
	if p.empty() {
		delete(i.keys, key)
	}
}

// ensureKey returns the entries of a key, and adds the key if necessary.
func ensureKey(keys map[netstate.Key]*keyIndex, key netstate.Key) *keyIndex {
	p, ok := keys[key]
	if !ok {
		p = &keyIndex{guard: map[netstate.GuardKey]netstate.Present{}}
		keys[key] = p
	}
	return p
}

// record indexes an operation that was applied.
func (i *index) record(op netstate.Op) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.edit(op.Key(), func(p *keyIndex) { p.record(op) })
	if i.audits > 0 {
		i.journal = append(i.journal, op)
	}
}

// refresh replaces the index with the result of audit, which runs without the lock, and returns the
// keys that audit found.
func (i *index) refresh(audit func() (map[netstate.Key]*keyIndex, error)) ([]netstate.Key, error) {
	i.mu.Lock()
	i.audits++
	since := len(i.journal)
	i.mu.Unlock()

	fresh, err := audit()

	i.mu.Lock()
	defer i.mu.Unlock()
	missed := i.journal[since:]
	i.audits--
	if i.audits == 0 {
		i.journal = nil
	}
	if err != nil {
		return nil, err
	}
	owned := slices.SortedFunc(maps.Keys(fresh), netstate.Key.Compare)
	for key, p := range i.keys {
		// After a ruleset flush, only the index knows which clients the new guard must refuse.
		if found := fresh[key]; found != nil && len(found.guard) == 0 {
			found.guard = p.guard
		}
	}
	i.filled, i.keys = true, fresh
	for _, op := range missed {
		i.edit(op.Key(), func(p *keyIndex) { p.record(op) })
	}
	return owned, nil
}

func (i *index) isFilled() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.filled
}

func (i *index) reset() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.filled, i.keys = false, nil
}

// hasVIP reports whether addr is indexed on netstate.DummyLink.
func (i *index) hasVIP(addr netip.Addr) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	p := i.keys[netstate.Key{Addr: addr}]
	return p != nil && slices.Contains(p.addresses, netstate.AddressKey{Link: netstate.DummyLink, Addr: addr})
}

// learn updates the index from an observation. A missing service stays indexed until the next
// audit, because it may come back.
func (i *index) learn(key netstate.Key, seen netstate.State) {
	destinations := map[netstate.ServiceKey]int{}
	for k := range seen.Destinations {
		destinations[k.Service]++
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.edit(key, func(p *keyIndex) {
		for k := range seen.Services {
			p.service(k)
		}
		for n := range p.services {
			p.services[n].destinations = destinations[p.services[n].ServiceKey]
		}
	})
}

func (i *index) hasService(k netstate.ServiceKey) bool {
	return slices.ContainsFunc(i.get(k.Key).services, func(s indexedService) bool { return s.ServiceKey == k })
}
