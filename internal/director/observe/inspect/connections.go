package inspect

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// sctpTimeout is that of an established association. It is not configurable (sctp_timeouts in ip_vs_proto_sctp.c).
	sctpTimeout = 15 * time.Minute
	// syncRefreshSeconds is the sysctl sync_refresh_period, by which the idle time of a synced entry can be too long.
	syncRefreshSeconds = 10
	// countTime is the part of a request that remains for counting the entries of a table that is too large to read.
	countTime = time.Second
	// maxCountedClients bounds the memory. The table is in hash order, so a client with many connections appears early.
	maxCountedClients = 20_000
)

// Table lists the entries of the IPVS connection table.
type Table struct {
	Inspector *Inspector
	Timeouts  func(context.Context) (netstate.Timeouts, error)
	// Read has the contract of syncwire.ReadTable.
	Read func(ctx context.Context, visit func([]syncwire.Record) error) error
}

// Connections returns an incomplete result shortly before the deadline of ctx.
func (t Table) Connections(ctx context.Context, q telemetry.ConnectionQuery) (telemetry.Connections, error) {
	timeouts, err := t.Timeouts(ctx)
	if err != nil {
		return telemetry.Connections{}, err
	}
	l := newListing(q, timeouts, t.Inspector.Director)
	readCtx := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		readCtx, cancel = context.WithDeadline(ctx, deadline.Add(-countTime))
		defer cancel()
	}
	err = t.Read(readCtx, func(entries []syncwire.Record) error {
		for _, entry := range entries {
			l.add(entry)
		}
		return nil
	})
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syncwire.ErrTruncated) {
		ports := t.Inspector.Ports(netip.Addr{})
		_ = t.Inspector.Measure(ctx, ports) // A partial count is still a lower bound.
		l.result.Incomplete, l.result.Read, l.result.Entries, err = true, l.read, max(telemetry.Entries(ports), l.read), nil
	}
	l.result.Clients = l.clients
	l.result.Trim()
	return l.result, err
}

// listing collects the entries that match a query, in bounded memory.
type listing struct {
	query      telemetry.ConnectionQuery
	selections map[netip.Addr][]telemetry.Selection
	timeouts   map[netstate.Protocol]time.Duration
	// nodes maps each VIP and delivery address to a node.
	nodes map[netip.Addr]map[netip.Addr]netip.Addr

	read    int64
	clients map[netip.Addr]int
	result  telemetry.Connections
}

func newListing(q telemetry.ConnectionQuery, timeouts netstate.Timeouts, director Director) *listing {
	l := &listing{
		query: q, selections: map[netip.Addr][]telemetry.Selection{}, nodes: map[netip.Addr]map[netip.Addr]netip.Addr{}, clients: map[netip.Addr]int{},
		timeouts: map[netstate.Protocol]time.Duration{netstate.TCP: timeouts.TCP, netstate.UDP: timeouts.UDP, netstate.SCTP: sctpTimeout},
	}
	for _, s := range q.Selections {
		desired, _ := director.Plan(s.VIP)
		l.selections[s.VIP], l.nodes[s.VIP] = append(l.selections[s.VIP], s), desired.Nodes
	}
	return l
}

func (l *listing) add(entry syncwire.Record) {
	l.read++
	vip, client := entry.VIP.Addr(), entry.Client.Addr()
	c := telemetry.Connection{
		Client: entry.Client, Target: telemetry.Target{VIP: vip, Port: entry.VIP.Port(), Protocol: entry.Protocol.String()},
		Server: cmp.Or(l.nodes[vip][entry.Server.Addr()], entry.Server.Addr()),
		// Each packet restarts the timeout. The kernel rounds the remaining time down.
		IdleSeconds: max(int((l.timeouts[entry.Protocol]-entry.Timeout)/time.Second)-1, 0),
	}
	switch {
	case entry.IsTemplate() || entry.Discards() || !l.selects(&c):
	case entry.Flags&syncwire.Inactive != 0 && entry.Protocol != netstate.UDP:
		l.result.Other++
	case c.IdleSeconds >= l.minIdleSeconds(entry):
		l.result.Total++
		if l.query.ByClient && (len(l.clients) < maxCountedClients || l.clients[client] > 0) {
			l.clients[client]++
		}
		l.result.Connections = append(l.result.Connections, c)
		if len(l.result.Connections) >= 2*telemetry.MaxConnections {
			l.result.Trim()
		}
	}
}

// minIdleSeconds keeps the copy of a connection that is busy on another director from passing as a silent one.
func (l *listing) minIdleSeconds(entry syncwire.Record) int {
	if l.query.MinIdleSeconds > 0 && entry.Flags&syncwire.Synced != 0 {
		return l.query.MinIdleSeconds + syncRefreshSeconds
	}
	return l.query.MinIdleSeconds
}

func (l *listing) selects(c *telemetry.Connection) bool {
	if l.query.Client.IsValid() && !l.query.Client.Contains(c.Client.Addr()) {
		return false
	}
	return slices.ContainsFunc(l.selections[c.VIP], func(s telemetry.Selection) bool {
		return (len(s.Servers) == 0 || slices.Contains(s.Servers, c.Server)) &&
			slices.ContainsFunc(s.Ports, func(r telemetry.PortRange) bool { return r.Contains(c.Protocol, c.Port) })
	})
}
