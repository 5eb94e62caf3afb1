package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// index is where to look: for each key what the last audit saw and what was made since. It is
// never an answer by itself.
type index struct {
	filled bool
	keys   map[netstate.Key]*place
	// audits counts those that run; what is applied meanwhile is kept in journal,
	// since they may have read before it.
	audits  int
	journal []netstate.Op
}

// place is where the entries of one key are. There are thousands of them, and most have one
// address and one service: a map would take ten times the memory.
type place struct {
	guard     map[netstate.GuardKey]netstate.Present
	addresses []netstate.AddressKey
	services  []knownService
}

// knownService is one with how many destinations it had when it was last read, and those that
// were added and removed since.
type knownService struct {
	netstate.ServiceKey
	destinations int
}

func (p *place) empty() bool { return len(p.guard)+len(p.addresses)+len(p.services) == 0 }

// service returns what is known of a service, which is known from now on.
func (p *place) service(k netstate.ServiceKey) *knownService {
	i := slices.IndexFunc(p.services, func(known knownService) bool { return known.ServiceKey == k })
	if i < 0 {
		i = len(p.services)
		p.services = append(p.services, knownService{ServiceKey: k})
	}
	return &p.services[i]
}

// perform notes an operation that was applied to the key.
func (p *place) perform(op netstate.Op) {
	switch change := op.(type) {
	case netstate.GuardChange:
		netstate.State{Guard: p.guard}.Perform(op)
	case netstate.AddressChange:
		p.addresses = slices.DeleteFunc(p.addresses, func(k netstate.AddressKey) bool { return k == change.Entry })
		if change.Verb != netstate.Del {
			p.addresses = append(p.addresses, change.Entry)
		}
	case netstate.ServiceChange:
		if change.Verb == netstate.Del {
			p.services = slices.DeleteFunc(p.services, func(known knownService) bool { return known.ServiceKey == change.Entry })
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

// of returns a copy of what is known of a key.
func (i *index) of(key netstate.Key) place {
	p, known := i.keys[key]
	if !known {
		return place{}
	}
	return place{guard: maps.Clone(p.guard), addresses: slices.Clone(p.addresses), services: slices.Clone(p.services)}
}

// edit changes what is known of a key. It does so in place, so that an operation does
// not cost what the key has: nobody else holds it, see of.
func (i *index) edit(key netstate.Key, change func(*place)) {
	if i.keys == nil {
		i.keys = map[netstate.Key]*place{}
	}
	p := placeOf(i.keys, key)
	if change(p); p.empty() {
		delete(i.keys, key)
	}
}

// placeOf returns the place of a key, which is there from now on.
func placeOf(keys map[netstate.Key]*place, key netstate.Key) *place {
	p, known := keys[key]
	if !known {
		p = &place{guard: map[netstate.GuardKey]netstate.Present{}}
		keys[key] = p
	}
	return p
}

// perform notes an operation that was applied.
func (i *index) perform(op netstate.Op) {
	i.edit(op.Key(), func(p *place) { p.perform(op) })
	if i.audits > 0 {
		i.journal = append(i.journal, op)
	}
}

// begin notes that an audit starts; replace needs what it returns.
func (i *index) begin() int {
	i.audits++
	return len(i.journal)
}

func (i *index) end() {
	if i.audits--; i.audits == 0 {
		i.journal = nil
	}
}

// replace puts what an audit found in place of what was known, and after it
// what was applied since the audit began. Services of firewall marks stay: no
// audit can tell whose they are.
func (i *index) replace(fresh map[netstate.Key]*place, since int) {
	for key, p := range i.keys {
		if key.Mark != 0 {
			fresh[key] = p
		}
		// After a flush of the ruleset only the index knows which clients the new guard must refuse.
		if found := fresh[key]; found != nil && len(found.guard) == 0 {
			found.guard = p.guard
		}
	}
	i.filled, i.keys = true, fresh
	for _, op := range i.journal[since:] {
		i.edit(op.Key(), func(p *place) { p.perform(op) })
	}
}

// keys audits: it reads the tables and fills the index with what is ours.
func (c *Client) keys(ctx context.Context) ([]netstate.Key, error) {
	c.mu.Lock()
	since := c.index.begin()
	c.mu.Unlock()
	fresh, err := c.audit(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.index.end()
	if err != nil {
		return nil, err
	}
	owned := slices.SortedFunc(maps.Keys(fresh), netstate.Key.Compare)
	c.index.replace(fresh, since)
	return owned, nil
}

// audit finds what is ours. A VIP is ours if it is on netstate.DummyLink, a
// service if its VIP is ours; on the announcement interface only such VIPs are
// looked at, and all of the guard's table is ours by its name.
func (c *Client) audit(ctx context.Context) (map[netstate.Key]*place, error) {
	addresses, err := c.auditAddresses(ctx)
	if err != nil {
		return nil, err
	}
	keys := map[netstate.Key]*place{}
	for _, k := range addresses {
		p := placeOf(keys, netstate.Key{Addr: k.Addr})
		p.addresses = append(p.addresses, k)
	}
	// The guard tells which marks are of which services.
	guard, err := c.listGuard(ctx)
	if err != nil {
		return nil, err
	}
	services, err := c.listServices(ctx, func(k netstate.Key) bool { return keys[k] != nil })
	if err != nil && !errors.Is(err, ErrNoIPVS) {
		return nil, err
	}
	for k := range services {
		placeOf(keys, k.Key).service(k)
	}
	for _, k := range guard {
		placeOf(keys, netstate.Key{Addr: k.VIP}).guard[k] = netstate.Present{}
	}
	return keys, nil
}

// auditAddresses lists the VIPs on the dummy device, and where they are on the
// announcement interface too.
func (c *Client) auditAddresses(ctx context.Context) ([]netstate.AddressKey, error) {
	addresses, err := c.readNodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]netstate.AddressKey, 0, len(addresses.vips))
	for addr := range addresses.vips {
		all = append(all, netstate.AddressKey{Link: netstate.DummyLink, Addr: addr})
	}
	name, err := c.announcementInterface()
	if err != nil || name == "" {
		return all, err
	}
	link, err := c.named(name)
	if err != nil {
		return nil, err
	}
	for _, addr := range addresses.repeated[link.Index] {
		all = append(all, netstate.AddressKey{Link: name, Addr: addr})
	}
	return all, nil
}

// announcementInterface is that of the last Prepare, of this process or, by the
// record, of one before it; empty if there was none.
func (c *Client) announcementInterface() (string, error) {
	c.mu.Lock()
	node := c.told.node
	c.mu.Unlock()
	if node != nil {
		return node.Interface, nil
	}
	return c.record.announcementInterface()
}

// observeAll reads what the kernel holds of several keys. What takes one look for all of
// them has one.
func (c *Client) observeAll(ctx context.Context, keys []netstate.Key) ([]netstate.Observation, []error) {
	all, errs := make([]netstate.Observation, len(keys)), make([]error, len(keys))
	known, err := c.known(ctx, keys)
	if err != nil {
		return all, fill(errs, 0, err)
	}
	entries := map[netstate.GuardKey]netstate.Present{}
	for _, k := range known {
		maps.Copy(entries, k.guard)
	}
	guard := map[netstate.GuardKey]netstate.Present{}
	if err := c.readGuard(ctx, entries, guard); err != nil {
		return all, fill(errs, 0, err)
	}
	links := c.lookOnce()
	for i, key := range keys {
		if all[i], errs[i] = c.observe(ctx, known[i], guard, links); errs[i] == nil {
			c.learn(key, all[i].State)
		}
	}
	return all, errs
}

// observe reads what the kernel holds of what is known of one key. Guard are the entries
// that the guard has.
func (c *Client) observe(
	ctx context.Context, known place, guard map[netstate.GuardKey]netstate.Present, links linkFinder,
) (netstate.Observation, error) {
	if err := ctx.Err(); err != nil {
		return netstate.Observation{}, err
	}
	seen := netstate.Observation{
		State:       netstate.New(),
		Connections: map[netstate.DestinationKey]netstate.Connections{},
		Order:       map[netstate.ServiceKey][]netstate.DestinationKey{},
	}
	for _, k := range known.addresses {
		v, found, err := c.readAddress(k, links)
		if err != nil {
			return netstate.Observation{}, fmt.Errorf("reading %s: %w", k, err)
		}
		if found {
			seen.Addresses[k] = v
		}
	}
	for k := range known.guard {
		if _, there := guard[k]; there {
			seen.Guard[k] = netstate.Present{}
		}
	}
	for _, k := range known.services {
		if err := c.observeService(ctx, k, seen); err != nil {
			return netstate.Observation{}, err
		}
	}
	return seen, nil
}

func (c *Client) observeService(ctx context.Context, known knownService, seen netstate.Observation) error {
	k := known.ServiceKey
	service, found, err := c.readService(ctx, k)
	if err != nil || !found {
		return err
	}
	seen.Services[k] = service
	destinations, order, err := c.readDestinations(ctx, k, known.destinations)
	if err != nil {
		return err
	}
	seen.Order[k] = order
	c.mu.Lock()
	defer c.mu.Unlock()
	for d, v := range destinations {
		seen.Destinations[d] = c.lastWeights.complete(d, v.value)
		seen.Connections[d] = v.connections
	}
	return nil
}

// known returns where to look for the entries of each key.
func (c *Client) known(ctx context.Context, keys []netstate.Key) ([]place, error) {
	c.mu.Lock()
	filled := c.index.filled
	c.mu.Unlock()
	if !filled {
		if _, err := c.keys(ctx); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	known := make([]place, len(keys))
	for i, key := range keys {
		known[i] = c.index.of(key)
	}
	return known, nil
}

// learn adds what was read to what is known. A service that was not found stays known,
// until the next audit: it costs a look, and it may come back.
func (c *Client) learn(key netstate.Key, seen netstate.State) {
	destinations := map[netstate.ServiceKey]int{}
	for k := range seen.Destinations {
		destinations[k.Service]++
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index.edit(key, func(known *place) {
		for k := range seen.Services {
			known.service(k)
		}
		for i := range known.services {
			known.services[i].destinations = destinations[known.services[i].ServiceKey]
		}
	})
}
