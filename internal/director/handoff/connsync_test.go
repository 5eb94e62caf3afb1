package handoff

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// daemons is a SyncKernel that records its calls, and the notifications of its ConnSync.
type daemons struct {
	links chan netdev.Link

	mu    sync.Mutex
	err   error
	calls []string
}

func (d *daemons) record(call string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls = append(d.calls, call)
	return d.err
}

func (d *daemons) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

// after waits, and returns the calls since its last return.
func (d *daemons) after(delay time.Duration) (calls []string) {
	statetest.Advance(delay)
	d.mu.Lock()
	defer d.mu.Unlock()
	calls, d.calls = d.calls, nil
	return calls
}

func (d *daemons) SyncConnections(_ context.Context, s ipvs.Sync) (ipvs.SyncState, error) {
	if s.Interface == "" {
		return ipvs.SyncState{}, d.record("stop")
	}
	err := d.record(fmt.Sprint("sync on ", s.Interface, " with ", s.Members))
	return ipvs.SyncState{Running: err == nil}, err
}

func (d *daemons) WatchLink(ctx context.Context, name string) (<-chan netdev.Link, error) {
	_ = d.record("watch " + name)
	context.AfterFunc(ctx, func() { _ = d.record("unwatch " + name) })
	return d.links, nil
}

func TestDaemonsFollowThePoolThePeersAndTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set peers.Set
		d, env := &daemons{links: make(chan netdev.Link)}, statetest.NewEnv(1, &set)
		env.IsVIP = func(addr netip.Addr) bool { return addr == statetest.Host(200) }
		env.Changed = func(netstate.Key) { _ = d.record("status") }
		env.Reevaluate = func() { _ = d.record("election") }
		env.Update(func(v *state.View) { v.Pool.ConnectionSync.Enabled = true })
		c := NewConnSync(env, d, SyncAccess{}, nil, nil, nil)
		go c.Run(t.Context())
		d.after(0)

		update := func(change func(*state.View)) func() { return func() { env.Update(change); c.Recheck() } }
		address := func(text string) func() {
			return update(func(v *state.View) {
				link := v.Primary()
				link.Addresses = append(link.Addresses[:len(link.Addresses):len(link.Addresses)], netip.MustParsePrefix(text))
				v.Links = []state.Link{link}
			})
		}
		known := func() {
			set = peers.Set{Known: true, List: []peers.Peer{{SyncAddress: statetest.Host(13)}, {}, {SyncAddress: statetest.Host(12)}}}
			c.Recheck()
		}
		const onPrimary, onOwnLink = "sync on eth0 with [192.168.11.12 192.168.11.13]", "sync on eth1 with [192.168.11.12 192.168.11.13]"
		for _, step := range []struct {
			name  string
			do    func()
			lasts time.Duration
			want  []string
		}{
			{name: "the peers are unknown", do: c.Recheck, lasts: time.Minute},
			{name: "they become known", do: known, want: []string{onPrimary, "status", "election"}},
			{name: "nothing changes", do: c.Recheck, lasts: programmer.AuditInterval, want: []string{onPrimary}},
			{name: "a VIP is added to the link", do: address("192.168.11.200/32")},
			{name: "an IPv6 address is added", do: address("2001:db8::11/64")},
			{name: "an IPv4 address is added", do: address("192.168.11.99/24"), want: []string{onPrimary}},
			{
				name: "another program stops a daemon, which cannot be started", do: func() { d.fail(errors.ErrUnsupported); c.Audit() },
				want: []string{onPrimary, "status", "election"},
			},
			{name: "the error changes", do: func() { d.fail(context.DeadlineExceeded) }, lasts: syncRetryInterval, want: []string{onPrimary, "status", "election"}},
			{name: "the error ends", do: func() { d.fail(nil) }, lasts: syncRetryInterval, want: []string{onPrimary, "status", "election"}},
			{name: "the pool names an interface", do: update(func(v *state.View) { v.Pool.ConnectionSync.Interface = "eth1" }), want: []string{onOwnLink, "watch eth1"}},
			{name: "that interface changes", do: func() { d.links <- netdev.Link{Running: true} }, want: []string{onOwnLink}},
			{name: "the node is unprepared", do: update(func(v *state.View) { v.Host.Err = state.ErrPending }), lasts: time.Minute},
			{name: "it is prepared again", do: update(func(v *state.View) { v.Host.Err = nil }), want: []string{onOwnLink}},
			{name: "the pool names no interface", do: update(func(v *state.View) { v.Pool.ConnectionSync.Interface = "" }), want: []string{onPrimary, "unwatch eth1"}},
			{name: "sync is disabled", do: update(func(v *state.View) { v.Pool.ConnectionSync.Enabled = false }), want: []string{"stop", "status", "election"}},
			{name: "the link is deleted", do: update(func(v *state.View) { v.Links = nil }), lasts: time.Minute},
		} {
			step.do()
			if diff := cmp.Diff(step.want, d.after(step.lasts)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", step.name, diff)
			}
		}
	})
}

// watchedNode is a syncingNode whose daemons have an interface of their own.
type watchedNode struct {
	*syncingNode
	links chan netdev.Link
}

func (n watchedNode) WatchLink(context.Context, string) (<-chan netdev.Link, error) {
	return n.links, nil
}

func TestConnectionsThatWereMissedWithoutCarrierAreRequested(t *testing.T) {
	withActive(t, func(t *testing.T, p *syncingPool, active *syncingNode) {
		n := watchedNode{p.boot("lb-2"), make(chan netdev.Link)}
		n.kernel = n
		n.env.Update(func(v *state.View) { v.Pool.ConnectionSync.Interface = "eth1" })
		time.Sleep(2 * time.Minute)
		p.network.Lose(func(*wire.Kernel, syncwire.Message) bool { return true })
		n.links <- netdev.Link{Name: "eth1", Up: true}
		active.Apply(wire.Established(2000, syncedVIP+":80", syncedServer))
		time.Sleep(10 * time.Minute)
		p.network.Lose(nil)
		n.links <- netdev.Link{Name: "eth1", Up: true, Running: true}
		time.Sleep(10 * time.Second)
		if got := len(n.Entries()); got != 1001 {
			t.Errorf("%d entries, want 1001; the transfer is %+v", got, n.Status().Transfer)
		}
	})
}
