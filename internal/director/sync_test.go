package director

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// syncPool returns a pool with connection sync.
func syncPool() state.Pool {
	p := pool()
	p.ConnectionSync = state.ConnectionSync{Enabled: true, ID: 7, Group: netip.MustParseAddr("224.0.0.81"), Port: 8848}
	p.Election.Preemption = election.Preemption{Delay: 30 * time.Second}
	return p
}

// withSyncAddress sets a peer's sync address.
func withSyncAddress(p peers.Peer, from string) peers.Peer {
	p.SyncAddress = netip.MustParseAddr(from)
	return p
}

func wantSync(t *testing.T, when string, n *fakeNode, want ipvs.Sync) {
	t.Helper()
	if diff := cmp.Diff(want, n.syncRequest(), addr); diff != "" {
		t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

func (n *fakeNode) setSynced(state ipvs.SyncState, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.synced, n.syncErr = state, err
}

func (n *fakeNode) syncCalls() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.syncs
}

func TestConnectionSyncFollowsPoolAndPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setSynced(ipvs.SyncState{Running: true, Source: first4}, nil)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.Join(syncPool())
		advance(5 * time.Second)
		if n.syncCalls() != 0 {
			t.Error("sync was configured before the peers were known")
		}
		p.SetPeers(peers.Rank{}, []peers.Peer{withSyncAddress(lb2(), "192.168.11.12"), {Node: "lb-3"}})
		advance(time.Second)
		want := ipvs.Sync{
			SyncDaemon: ipvs.SyncDaemon{Interface: "eth0", ID: 7, Group: netip.MustParseAddr("224.0.0.81"), Port: 8848},
			Members:    []netip.Addr{second4},
		}
		wantSync(t, "with one syncing peer", n, want)
		if got := p.syncStatus(); !got.Enabled || !got.Running || got.Source != first4 || got.Err != nil {
			t.Errorf("status %+v", got)
		}

		p.SetPeers(peers.Rank{}, []peers.Peer{withSyncAddress(lb2(), "192.168.11.12"), withSyncAddress(peers.Peer{Node: "lb-3"}, "192.168.11.13")})
		advance(time.Second)
		want.Members = append(want.Members, netip.MustParseAddr("192.168.11.13"))
		wantSync(t, "with two syncing peers", n, want)

		elsewhere := syncPool()
		elsewhere.ConnectionSync.Interface, elsewhere.ConnectionSync.Port = "eth1", 9000
		p.Join(elsewhere)
		advance(time.Second)
		want.Interface, want.Port = "eth1", 9000
		wantSync(t, "with other settings", n, want)

		p.Join(pool())
		advance(time.Second)
		wantSync(t, "when it is turned off", n, ipvs.Sync{})
		if got := p.syncStatus(); got.Enabled || got.Running || got.Cold {
			t.Errorf("status %+v", got)
		}
	})
}

func TestConnectionSyncIsAuditedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setSynced(ipvs.SyncState{Running: true}, nil)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.Join(syncPool())
		p.SetPeers(peers.Rank{}, nil)
		advance(10 * time.Second)
		if got := n.syncCalls(); got != 1 {
			t.Errorf("%d calls at first, want 1", got)
		}
		advance(programmer.AuditInterval)
		if got := n.syncCalls(); got != 2 {
			t.Errorf("%d calls after an audit, want 2", got)
		}
		link := n.link
		link.Addresses = []netip.Prefix{netip.MustParsePrefix("192.168.11.99/24")}
		n.linkUpdates <- link
		advance(time.Second)
		if got := n.syncCalls(); got != 3 {
			t.Errorf("%d calls after an address change, want 3", got)
		}
		n.setSynced(ipvs.SyncState{}, ipvs.ErrSyncDaemonTaken)
		advance(programmer.AuditInterval)
		before := n.syncCalls()
		if got := p.syncStatus(); got.Running || !errors.Is(got.Err, ipvs.ErrSyncDaemonTaken) {
			t.Errorf("status %+v", got)
		}
		advance(uplink.RetryInterval)
		if n.syncCalls() <= before {
			t.Error("the failure was not retried")
		}
		n.setSynced(ipvs.SyncState{Running: true}, nil)
		advance(uplink.RetryInterval)
		if got := p.syncStatus(); !got.Running || got.Err != nil {
			t.Errorf("status %+v", got)
		}
	})
}

func TestDirectorIsColdUntilSyncHasCaughtUp(t *testing.T) {
	for name, tc := range map[string]struct {
		state ipvs.SyncState
		err   error
		until time.Duration
	}{
		"daemons just started":              {state: ipvs.SyncState{Running: true, Since: 4 * time.Second}, until: 34 * time.Second},
		"daemons from the previous process": {state: ipvs.SyncState{Running: true, Since: -time.Hour}, until: time.Second},
		"daemons cannot start":              {err: ipvs.ErrSyncRefused, until: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(11)
				n.setSynced(tc.state, tc.err)
				began := time.Now()
				p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
				p.Join(syncPool())
				p.SetPeers(peers.Rank{}, nil)
				for ; time.Since(began) < time.Minute; advance(time.Second) {
					at := time.Since(began)
					if at <= time.Second {
						continue // The first result is still pending.
					}
					if got, want := p.syncStatus().Cold, at < tc.until; got != want {
						t.Fatalf("cold = %v at %s, want %v", got, at, want)
					}
				}
			})
		})
	}
}

func TestEndOfColdIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setSynced(ipvs.SyncState{Running: true, Since: 4*time.Second + 300*time.Millisecond}, nil)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.Join(syncPool())
		p.SetPeers(peers.Rank{}, nil)
		advance(34 * time.Second)
		before := p.changes()
		advance(500 * time.Millisecond)
		if p.syncStatus().Cold || p.changes() == before {
			t.Errorf("cold = %v, %d status changes", p.syncStatus().Cold, p.changes()-before)
		}
		if p.syncStatus().ColdUntil != (time.Time{}) {
			t.Error("ColdUntil is set although the director is warm")
		}
	})
}

func TestDirectorWithoutSyncIsNotCold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir())
		if p.Status().Syncing.Cold {
			t.Error("it is cold without a pool")
		}
		p.Join(pool())
		advance(100 * time.Millisecond)
		if p.syncStatus().Cold {
			t.Error("cold although connection sync is disabled")
		}
	})
}

func TestConnectionSyncWorksWithoutAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dir := &fakeLeases{}, t.TempDir()
		p := start(t, "lb-1", newNode(11), l, dir)
		p.Join(syncPool())
		p.SetPeers(peers.Rank{}, []peers.Peer{withSyncAddress(lb2(), "192.168.11.12")})
		p.plan(vip1)
		advance(5 * time.Second)
		want := p.node.syncRequest()
		p.stop()

		n := newNode(11)
		start(t, "lb-1", n, l, dir)
		advance(5 * time.Second)
		wantSync(t, "from the checkpoint", n, want)
	})
}
