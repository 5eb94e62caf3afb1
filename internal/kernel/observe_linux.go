package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Keys audits the namespace and returns the VIPs that the director owns. It dumps whole tables and
// refreshes the index that Observe relies on.
func (c *Client) Keys(ctx context.Context) ([]netstate.Key, error) {
	return c.index.refresh(func() (map[netstate.Key]*keyIndex, error) { return c.audit(ctx) })
}

// audit lists what the director owns: the VIPs on netstate.DummyLink, their copies on the
// announcement interface, their services, and the whole guard table.
func (c *Client) audit(ctx context.Context) (map[netstate.Key]*keyIndex, error) {
	addresses, err := c.auditAddresses(ctx)
	if err != nil {
		return nil, err
	}
	keys := map[netstate.Key]*keyIndex{}
	for _, k := range addresses {
		p := ensureKey(keys, netstate.Key{Addr: k.Addr})
		p.addresses = append(p.addresses, k)
	}
	// IPVS lists a marked service only by its mark, and only the guard records the VIP and port behind it. The
	// guard is therefore read first, which teaches the table those marks.
	entries, err := c.Guard.nft.List(ctx)
	if err != nil {
		return nil, err
	}
	// A known service stays ours when another program deletes its address.
	services, err := c.table.Services(ctx, func(k netstate.Key) bool { return keys[k] != nil || len(c.index.get(k).services) > 0 })
	if err != nil && !errors.Is(err, ipvs.ErrNoIPVS) {
		return nil, err
	}
	maps.DeleteFunc(services, func(k netstate.ServiceKey, _ netstate.Service) bool {
		return keys[k.Key] == nil && !c.index.hasService(k)
	})
	for k := range services {
		ensureKey(keys, k.Key).service(k)
	}
	for _, k := range entries {
		ensureKey(keys, netstate.Key{Addr: k.VIP}).guard[k] = netstate.Present{}
	}
	return keys, nil
}

// auditAddresses lists the VIPs on the dummy device and their copies on the announcement interfaces.
func (c *Client) auditAddresses(ctx context.Context) ([]netstate.AddressKey, error) {
	addresses, err := c.Links.NodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]netstate.AddressKey, 0, len(addresses.VIPs))
	for addr := range addresses.VIPs {
		all = append(all, netstate.AddressKey{Link: netstate.DummyLink, Addr: addr})
	}
	names, err := c.announcementInterfaces()
	if err != nil {
		return nil, err
	}
	proxies, err := c.Links.Proxies(ctx, addresses.VIPs)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		link, err := c.Links.Resolve(name)
		if err != nil {
			return nil, err
		}
		for _, addr := range slices.Concat(addresses.Copies[link.Index], proxies[link.Index]) {
			all = append(all, netstate.AddressKey{Link: name, Addr: addr})
		}
	}
	return all, nil
}

// announcementInterfaces returns the interfaces of the last Prepare, by this process or an earlier one.
func (c *Client) announcementInterfaces() ([]string, error) {
	if names := c.uplinks.Load(); names != nil {
		return *names, nil
	}
	file, err := c.sysctls.Record.Read()
	if err != nil || file.Interface == "" {
		return nil, err
	}
	return append(file.Secondary, file.Interface), nil
}

// Observe reads the state of one key, at a cost that does not depend on other keys. It finds only
// entries that this client applied or saw in its last audit. The first call runs an audit. All
// values come from the kernel, except Destination.LastWeight.
func (c *Client) Observe(ctx context.Context, key netstate.Key) (netstate.Observation, error) {
	all, errs := c.ObserveAll(ctx, []netstate.Key{key})
	return all[0], errs[0]
}

// ObserveAll is Observe for several keys, with fewer requests. It returns a result for each key.
func (c *Client) ObserveAll(ctx context.Context, keys []netstate.Key) ([]netstate.Observation, []error) {
	all, errs := make([]netstate.Observation, len(keys)), make([]error, len(keys))
	if !c.index.isFilled() {
		if _, err := c.Keys(ctx); err != nil {
			return all, fill(errs, 0, err)
		}
	}
	indexed, entries := make([]keyIndex, len(keys)), map[netstate.GuardKey]netstate.Present{}
	for i, key := range keys {
		indexed[i] = c.index.get(key)
		maps.Copy(entries, indexed[i].guard)
	}
	if len(entries) > 0 {
		var err error
		if entries, err = c.Guard.nft.Read(ctx, maps.Keys(entries)); err != nil {
			return all, fill(errs, 0, err)
		}
	}
	o := observer{addresses: c.Links.NewReader(), services: c.table, guard: entries}
	for i, key := range keys {
		all[i], errs[i] = o.observe(ctx, indexed[i])
		if errs[i] == nil {
			c.index.learn(key, all[i].State)
		}
	}
	return all, errs
}

// observer reads indexed entries from the kernel during one call of ObserveAll.
type observer struct {
	addresses *netdev.Reader
	services  interface {
		Observe(ctx context.Context, k netstate.ServiceKey, expected int, into netstate.Observation) error
	}
	// guard holds the entries that the guard table has.
	guard map[netstate.GuardKey]netstate.Present
}

func (o observer) observe(ctx context.Context, indexed keyIndex) (netstate.Observation, error) {
	if err := ctx.Err(); err != nil {
		return netstate.Observation{}, err
	}
	seen := netstate.Observation{
		State:       netstate.New(),
		Connections: map[netstate.DestinationKey]netstate.Connections{},
		Order:       map[netstate.ServiceKey][]netstate.DestinationKey{},
	}
	for _, k := range indexed.addresses {
		v, found, err := o.addresses.ReadAddress(ctx, k)
		if err != nil {
			return netstate.Observation{}, fmt.Errorf("reading %s: %w", k, err)
		}
		if found {
			seen.Addresses[k] = v
		}
	}
	for k := range indexed.guard {
		if _, ok := o.guard[k]; ok {
			seen.Guard[k] = netstate.Present{}
		}
	}
	for _, k := range indexed.services {
		if err := o.services.Observe(ctx, k.ServiceKey, k.destinations, seen); err != nil {
			return netstate.Observation{}, err
		}
	}
	return seen, nil
}

// Intact reports whether a service exists and no other was deleted: see ipvs.Table.Intact.
func (c *Client) Intact(ctx context.Context, k netstate.ServiceKey) (bool, error) {
	return c.table.Intact(ctx, k)
}

// LacksScheduler reports whether the kernel would reject a scheduler: see ipvs.Table.LacksScheduler.
func (c *Client) LacksScheduler(ctx context.Context, name string) bool {
	return c.table.LacksScheduler(ctx, name)
}
