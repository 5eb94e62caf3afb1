package staleflows

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	vip, web, marked = "192.0.2.1", vip + ":80", vip + ":81"
	// Server a stays, and b comes and goes.
	a, b = "10.0.0.7", "10.0.0.8"
)

// director is a kernel with a Corrector.
type director struct {
	*wire.Kernel
	t                                           *testing.T
	active, remote, alone, starting, sharesIPVS atomic.Bool
	lost, warnings                              atomic.Int32
	// drainEnd is in Unix seconds, or 0.
	drainEnd atomic.Int64
	// drainTimeout is 0 as long as server b is in the plan.
	drainTimeout atomic.Int64
	// resumedUntil is the last argument of ResumeDrain in Unix seconds, and resumed counts its calls.
	resumedUntil, resumed atomic.Int64
	corrector             *Corrector
	stop                  func() error
}

func (d *director) Programmed() bool                   { return !d.starting.Load() }
func (d *director) HasPeers() bool                     { return !d.alone.Load() }
func (d *director) AwaitAnnouncements(context.Context) {}
func (d *director) SharesIPVS() bool                   { return d.sharesIPVS.Load() }
func (d *director) EntriesLost(netip.Addr)             { d.lost.Add(1) }

func (d *director) Role(netip.Addr) Role {
	switch {
	case d.remote.Load():
		return Remote
	case d.active.Load():
		return Active
	}
	return Standby
}

func (d *director) DrainTimeout(netstate.ServiceKey, netip.Addr) time.Duration {
	return time.Duration(d.drainTimeout.Load())
}

func (d *director) DrainRemaining(netstate.DestinationKey) (time.Duration, bool) {
	return time.Until(time.Unix(d.drainEnd.Load(), 0)), d.drainEnd.Load() != 0
}

func (d *director) ResumeDrain(_ netstate.ServiceKey, _ netip.Addr, until time.Time) {
	d.resumed.Add(1)
	d.resumedUntil.Store(until.Unix())
}

func (d *director) start() {
	ctx, cancel := context.WithCancel(d.t.Context())
	corrector := New(d, d.Kernel, func(error) { d.warnings.Add(1) })
	var running sync.WaitGroup
	var err error
	running.Go(func() { err = corrector.Run(ctx) })
	running.Go(func() { _ = d.Listen(ctx, func(_ netip.Addr, m syncwire.Message) { corrector.Handle(m) }) })
	d.corrector, d.stop = corrector, func() error {
		cancel()
		running.Wait()
		return err
	}
	synctest.Wait()
}

// has programs the VIP with the given servers.
func (d *director) has(servers ...string) {
	d.Program(wire.State(d.t, vip, servers...))
	d.corrector.UpdateVIP(netip.MustParseAddr(vip))
	synctest.Wait()
}

// syncs sends records as the director's kernel does.
func (d *director) syncs(records ...syncwire.Record) {
	for _, batch := range syncwire.Batches(records) {
		_ = d.SendToPeers(syncwire.Message{Records: batch})
		synctest.Wait()
	}
}

func (d *director) want(when string, entries ...string) {
	d.t.Helper()
	synctest.Wait()
	if diff := cmp.Diff(entries, wire.Describe(d.Entries())); diff != "" {
		d.t.Errorf("the entries %s (-want +got):\n%s", when, diff)
	}
}

// wantBound fails the test unless the removal of b ends all entries.
func (d *director) wantBound() {
	d.t.Helper()
	d.Program(wire.State(d.t, vip, a))
	d.want("after the server's removal")
}

// pair runs a scenario with two directors that have both servers, and have finished their first sweep.
func pair(t *testing.T, scenario func(t *testing.T, active, standby *director)) {
	synctest.Test(t, func(t *testing.T) {
		var network wire.Network
		active, standby := &director{Kernel: network.NewKernel(), t: t}, &director{Kernel: network.NewKernel(), t: t}
		active.active.Store(true)
		for _, d := range []*director{active, standby} {
			d.Program(wire.State(t, vip, a, b))
			d.start()
			defer func() { _ = d.stop() }()
		}
		time.Sleep(time.Minute)
		scenario(t, active, standby)
	})
}

func takeOver(from, to *director) {
	_ = from.stop()
	to.active.Store(true)
}

func toB(client int) syncwire.Record { return wire.Established(client, web, b) }
