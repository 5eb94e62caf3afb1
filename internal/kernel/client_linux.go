// Package kernel observes and changes what a director owns in one network namespace. It uses
// netlink and /proc/sys, and runs no programs. Package netstate defines the state and the order of
// operations.
//
// Start with Client, which combines one subpackage per kernel facility:
//
//   - ipvs: services, destinations, timeouts and sync daemons.
//   - netdev: interfaces, addresses and neighbors.
//   - route: route lookups, routes to nodes, return routes and tunnels.
//   - sysctl: settings below /proc/sys/net.
//
// They build on netns (the namespace and its sockets), undo (the record of original values) and
// kmod (missing modules). Package loopback sets up a real server instead of a director.
package kernel

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// Client is a director's view of one network namespace. Its methods cover the operations that span
// several facilities; use its fields for all others. It is safe for concurrent use.
type Client struct {
	Links    *netdev.Links
	Routes   *routetable.Resolver
	Delivery *routetable.Delivery
	Guard    *Guard
	Syncer   *ipvs.Syncer

	ns      *netns.Namespace
	table   *ipvs.Table
	sysctls sysctl.Tree
	index   *index
	seed    maphash.Seed
	// uplinks are the announcement interfaces, or nil until Prepare has run.
	uplinks atomic.Pointer[[]string]

	prepareMu sync.Mutex
	// prepared is the argument of the last Prepare, if that succeeded.
	prepared *netstate.Node
	// silenced and macvlans are the interfaces that silenceOtherLinks has chosen. No interface is in both.
	silenced, macvlans []string
	answeredARP        atomic.Bool
}

// New opens a namespace without changing it. IPVS need not be loaded yet.
func New(opts netns.Options) (*Client, error) {
	ns, err := netns.Open(opts)
	if err != nil {
		return nil, err
	}
	c := &Client{ns: ns, index: &index{}, seed: maphash.MakeSeed()}
	c.sysctls = sysctl.Tree{Root: ns.Sysctls, Record: undo.New(ns.StateDir, undo.Director)}
	c.table = ipvs.NewTable(ns, c.sysctls)
	c.Links = netdev.New(ns, c.index.hasVIP)
	c.Routes = routetable.NewResolver(ns, c.Links)
	c.Delivery = routetable.NewDelivery(ns, c.Links)
	c.Guard = &Guard{
		nft:   guard.Guard{NetNS: ns.FD(), Timeout: ns.Timeout, Marks: c.table.Marks()},
		links: c.Links, table: c.table, index: c.index,
	}
	c.Syncer = ipvs.NewSyncer(c.table, c.Links, c.Guard.setSync)
	return c, nil
}

// IPVS returns the table, for reading statistics. Changes must go through the Client.
func (c *Client) IPVS() *ipvs.Table { return c.table }

// Close releases the sockets. Kernel state is not affected.
func (c *Client) Close() error {
	c.table.Close()
	return c.ns.Close()
}
