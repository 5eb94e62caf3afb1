package director

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// fakeGossip is a peers.Transport that records what it receives.
type fakeGossip struct {
	mu      sync.Mutex
	cfg     gossip.Config
	starts  int
	running bool
	fails   error
	state   gossip.State
	reports []gossip.HealthReport
	peers   []gossip.Peer
	keys    [][]byte
	view    gossip.View
	// exists is the node whose process answers probes.
	exists   string
	received map[string]map[gossip.Service]gossip.ReceivedReport
}

func (w *fakeGossip) make(cfg gossip.Config) (peers.Transport, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cfg, w.keys, w.peers, w.starts = cfg, cfg.Keys, nil, w.starts+1
	return w, nil
}

func (w *fakeGossip) Run(ctx context.Context) error {
	w.mu.Lock()
	fails := w.fails
	w.running = fails == nil
	w.mu.Unlock()
	if fails != nil {
		return fails
	}
	<-ctx.Done()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = false
	return nil
}

func (w *fakeGossip) PublishState(state gossip.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = state
}

func (w *fakeGossip) PublishHealth(reports []gossip.HealthReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reports = reports
}

func (w *fakeGossip) HealthReports(node string) map[gossip.Service]gossip.ReceivedReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.received[node]
}

func (w *fakeGossip) SetPeers(peers []gossip.Peer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.peers = peers
}

func (w *fakeGossip) SetKeys(keys [][]byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.keys = keys
	return nil
}

func (w *fakeGossip) View() gossip.View {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.view
}

func (*fakeGossip) Observe(_, _ time.Time)           {}
func (*fakeGossip) Send(time.Time) liveness.Schedule { return liveness.Schedule{} }

func (w *fakeGossip) ProcessExists(_ context.Context, node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.exists == node
}

func (w *fakeGossip) set(change func(*fakeGossip)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(w)
}

// gossipState holds the fields of a fakeGossip that tests compare.
type gossipState struct {
	Bind    netip.Addr
	Port    uint16
	Probe   time.Duration
	Running bool
	Peers   []gossip.Peer
	Keys    [][]byte
	State   gossip.State
}

func (w *fakeGossip) expect(t *testing.T, what string, want gossipState) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	got := gossipState{w.cfg.Bind, w.cfg.Port, w.cfg.ProbeInterval, w.running, w.peers, w.keys, w.state}
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// startGossipingMember starts a director with gossip and joins the pool.
func startGossipingMember(t *testing.T, w *fakeGossip, l *fakeLeases, dir string) *process {
	t.Helper()
	p := startGossiping(t, newNode(11), w, l, dir)
	p.Join(pool())
	advance(time.Second)
	return p
}

func startGossiping(t *testing.T, n *fakeNode, w *fakeGossip, l *fakeLeases, dir string) *process {
	t.Helper()
	return startAs(t, "lb-1", n, l, dir, func(c *Config) { c.Gossip = w.make })
}

var (
	ownAddr  = netip.MustParseAddr("192.168.11.11")
	peerAddr = netip.MustParseAddr("192.168.11.12")
	own6     = netip.MustParseAddr("fd00:11::11")
	peer6    = netip.MustParseAddr("fd00:11::12")
)

func TestGossipRunsOnAnnouncementInterface(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{}
		p := startGossipingMember(t, w, &fakeLeases{}, t.TempDir())
		if w.starts != 0 {
			t.Errorf("gossip started without keys: %+v", w.cfg)
		}
		keys := [][]byte{keylist.NewKey()}
		p.SetGossipKeys(keys)
		advance(time.Second)
		want := gossipState{Bind: ownAddr, Port: gossip.DefaultPort, Running: true, Keys: keys, State: gossip.State{MAC: "02:00:00:00:00:0b", APIReachable: true}}
		w.expect(t, "before the plans are known", want)

		p.SetPeers(peers.Rank{Priority: 7, Cordoned: true, Excluded: true}, []peers.Peer{
			{Node: "lb-2", Address: peerAddr, IPv6Address: peer6},
			{Node: "lb-3", IPv6Address: netip.MustParseAddr("fe80::3")},
			{Node: "lb-4", Address: peer6},
		})
		p.plan(vip1)
		advance(5 * time.Second)
		want.Peers = []gossip.Peer{{Node: "lb-2", Addr: peerAddr}, {Node: "lb-3"}, {Node: "lb-4"}}
		want.State.Candidate, want.State.Cordoned, want.State.Excluded, want.State.Priority = true, true, true, 7
		want.State.Directors = []gossip.MAC{}
		want.State.Servers.Unserved = []gossip.AddressHash{}
		want.State.Claims = []gossip.Claim{{Group: 0, Epoch: 1, Confirmed: true}}
		w.expect(t, "active", want)
		if w.starts != 1 {
			t.Errorf("gossip started %d times, want once", w.starts)
		}

		want.Keys = [][]byte{keylist.NewKey(), keys[0]}
		p.SetGossipKeys(want.Keys)
		moved := pool()
		moved.Gossip = peers.GossipSettings{Port: 7999, ProbeInterval: time.Second}
		advance(time.Second)
		w.expect(t, "with other keys", want)
		if w.starts != 1 {
			t.Errorf("gossip started %d times after a key change, want once", w.starts)
		}
		p.Join(moved)
		advance(time.Second)
		want.Port, want.Probe = 7999, time.Second
		w.expect(t, "on another port", want)

		link := p.node.link
		link.Addresses = []netip.Prefix{netip.PrefixFrom(own6, 64)}
		p.node.linkUpdates <- link
		advance(time.Second)
		want.Bind = own6
		want.Peers = []gossip.Peer{{Node: "lb-2", Addr: peer6}, {Node: "lb-3"}, {Node: "lb-4", Addr: peer6}}
		w.expect(t, "with IPv6 only", want)

		p.stop()
		if w.running {
			t.Error("gossip outlives the director")
		}
	})
}

func TestGossipStartIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{fails: errors.New("address already in use")}
		p := startGossipingMember(t, w, &fakeLeases{}, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		advance(10 * time.Second)
		if w.running || w.starts < 5 || w.starts > 20 {
			t.Errorf("running: %t, after %d tries in 10 s", w.running, w.starts)
		}
		if len(p.current().gossip.View().Members) != 0 {
			t.Error("gossip has members although it is not running")
		}
		w.set(func(w *fakeGossip) { w.fails = nil })
		advance(2 * time.Second)
		if !w.running {
			t.Error("gossip did not start after the error cleared")
		}
	})
}

func TestGossipKeysSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, l := t.TempDir(), &fakeLeases{}
		keys := [][]byte{keylist.NewKey(), keylist.NewKey()}
		p := startGossipingMember(t, &fakeGossip{}, l, dir)
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Address: peerAddr}})
		settings := pool()
		settings.Gossip = peers.GossipSettings{Port: 7999, ProbeInterval: time.Second}
		p.Join(settings)
		p.SetGossipKeys(keys)
		p.plan(vip1)
		advance(5 * time.Second)
		p.stop()
		text, err := os.ReadFile(filepath.Join(dir, "pools", "default.json"))
		if err != nil || len(text) == 0 {
			t.Fatal(err)
		}

		// The next process starts without the API server.
		l.setUnavailable(true)
		w := &fakeGossip{}
		again := startGossiping(t, p.node, w, l, dir)
		advance(checkpointDelay + time.Second)
		w.mu.Lock()
		got := gossipState{Bind: w.cfg.Bind, Port: w.cfg.Port, Probe: w.cfg.ProbeInterval, Running: w.running, Keys: w.keys, Peers: w.peers}
		w.mu.Unlock()
		want := gossipState{Bind: ownAddr, Port: 7999, Probe: time.Second, Running: true, Keys: keys, Peers: []gossip.Peer{{Node: "lb-2", Addr: peerAddr}}}
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("without the API server (-want +got):\n%s", diff)
		}
		// Keys from the API server replace the saved ones.
		newer := [][]byte{keylist.NewKey()}
		again.SetGossipKeys(newer)
		advance(time.Second)
		w.mu.Lock()
		if !cmp.Equal(w.keys, newer) {
			t.Error("the keys of the API server are not used")
		}
		w.mu.Unlock()
		// Leaving the pool deletes the keys.
		if err := again.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, "pools")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the checkpoint directory: %v", err)
		}
	})
}

func TestKeysSetBeforeJoinAreSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		p := startGossiping(t, newNode(11), &fakeGossip{}, &fakeLeases{}, dir)
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.Join(pool())
		advance(time.Second)
		if _, err := os.Stat(filepath.Join(dir, "pools", "default.keys")); err != nil {
			t.Error(err)
		}
	})
}

// The API server lists the peer as not live.
func TestPeerThatGossipsCandidacyCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{}
		p := startGossipingMember(t, w, &fakeLeases{}, t.TempDir())
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Address: peerAddr}})
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.plan(vip1)
		advance(5 * time.Second)
		for _, tc := range []struct {
			name   string
			member gossip.Member
			alone  bool
		}{
			{"unknown to gossip", gossip.Member{}, true},
			{
				"candidate", gossip.Member{
					Node: "lb-2", Liveness: statetest.Alive, State: gossip.State{Candidacy: liveness.Candidacy{Candidate: true}},
				}, false,
			},
			{"not a candidate", gossip.Member{Node: "lb-2", Liveness: statetest.Alive}, true},
			{
				"candidate according to another member",
				gossip.Member{
					Node: "lb-2", Liveness: statetest.Alive, Relayed: true, State: gossip.State{Candidacy: liveness.Candidacy{Candidate: true}},
				},
				true,
			},
			{
				"dead candidate", gossip.Member{
					Node: "lb-2", Liveness: statetest.Dead, State: gossip.State{Candidacy: liveness.Candidacy{Candidate: true}},
				}, true,
			},
		} {
			w.set(func(w *fakeGossip) { w.view = gossip.View{Members: []gossip.Member{tc.member}} })
			advance(2 * evaluateInterval)
			if answers := p.kernelAnswers(); answers != tc.alone {
				t.Errorf("%s: the kernel answers: %t, want %t", tc.name, answers, tc.alone)
			}
			if n := len(p.current().peerSet().Electorate()); (n == 0) != tc.alone {
				t.Errorf("%s: %d peers take part in the election", tc.name, n)
			}
		}
	})
}

func TestPeerDeathAndRecoveryAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{}
		p := startGossipingMember(t, w, &fakeLeases{}, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.SetPeers(peers.Rank{}, []peers.Peer{lb2()})
		p.plan(vip1)
		advance(5 * time.Second)
		at := time.Now()
		for _, tc := range []struct {
			name   string
			member gossip.Member
			want   time.Time
		}{
			{"dead", gossip.Member{Node: "lb-2", Liveness: liveness.Status{}.Died(p.current().env.Clock.Now(), liveness.GossipProbes)}, at},
			{"back", gossip.Member{Node: "lb-2", Liveness: statetest.Alive}, time.Time{}},
		} {
			before := p.changes()
			w.set(func(w *fakeGossip) { w.view = gossip.View{Members: []gossip.Member{tc.member}} })
			w.cfg.Changed()
			advance(100 * time.Millisecond)
			if p.changes() == before {
				t.Errorf("%s: no status change", tc.name)
			}
			if got := p.DeadSince("lb-2"); !got.Equal(tc.want) {
				t.Errorf("%s: Died() = %s, want %s", tc.name, got, tc.want)
			}
			if got := p.DeadSince("lb-3"); !got.IsZero() {
				t.Errorf("Died() of an unknown node = %s", got)
			}
		}
	})
}
