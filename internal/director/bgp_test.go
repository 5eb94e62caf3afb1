package director

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/bgproutes"
)

// fakeSpeaker establishes the sessions that have the right password.
type fakeSpeaker struct {
	mu        sync.Mutex
	running   bool
	neighbors []bgp.Neighbor
	// metric is that of the last advertisement. idle is the time from then until Close.
	metric uint32
	sentAt time.Time
	idle   time.Duration
	// identity is that of the last start. keptRoutes means that it ended with CloseForRestart.
	identity   bgp.Identity
	keptRoutes bool
	// routes counts the advertised routes, and firstRoutes those that preceded the first neighbor.
	routes, firstRoutes int
}

func (s *fakeSpeaker) locked(do func()) { s.mu.Lock(); defer s.mu.Unlock(); do() }

func (s *fakeSpeaker) install(c *Config) {
	c.BGP = func(_ context.Context, id bgp.Identity, _ func()) (bgproutes.Speaker, error) {
		s.locked(func() { s.running, s.identity, s.keptRoutes = true, id, false })
		return s, nil
	}
}

func (s *fakeSpeaker) SetNeighbors(_ context.Context, all []bgp.Neighbor) error {
	if s.neighbors == nil {
		s.locked(func() { s.firstRoutes = s.routes })
	}
	s.neighbors = all
	return nil
}

func (s *fakeSpeaker) Advertise(a bgp.Attributes, vips []netip.Prefix) error {
	if len(vips) > 0 {
		s.locked(func() { s.metric, s.sentAt, s.routes = a.Metric, time.Now(), s.routes+len(vips) })
	}
	return nil
}

func (s *fakeSpeaker) Withdraw([]netip.Prefix) error { return nil }

func (s *fakeSpeaker) Close() { s.locked(func() { s.running, s.idle = false, time.Since(s.sentAt) }) }

func (s *fakeSpeaker) CloseForRestart() { s.locked(func() { s.running, s.keptRoutes = false, true }) }

func (s *fakeSpeaker) Sessions(context.Context) (map[netip.Addr]bgp.Session, error) {
	sessions := map[netip.Addr]bgp.Session{}
	for _, n := range s.neighbors {
		if n.Password == "right" {
			sessions[n.Address] = bgp.Session{Established: true, Families: n.Families}
		}
	}
	return sessions, nil
}

func TestBGPFollowsTheDirectorsLifecycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, dir, s := newNode(11), t.TempDir(), &fakeSpeaker{}
		p := startAs(t, "lb-1", node, &fakeLeases{}, dir, s.install)
		want := func(when string, running, impaired bool) {
			t.Helper()
			advance(5 * time.Second)
			s.locked(func() {
				if got := p.current().env.View().Candidacy.Impaired; s.running != running || got != impaired {
					t.Errorf("%s: the speaker runs = %t, impaired = %t; %+v", when, s.running, got, p.Status().Routing)
				}
			})
		}
		settings := pool()
		p.Join(settings)
		p.plan(vip1)
		want("without BGP", false, false)
		settings.BGP = &bgp.Settings{ASN: 64513, Peers: []bgp.Peer{{Name: "router", Address: netip.MustParseAddr("192.0.2.1"), PasswordKey: "key"}}}
		p.Join(settings)
		want("without a session", true, true)
		p.SetBGPPasswords(map[string][]byte{"key": []byte("right")})
		want("with a session", true, false)

		p.stop()
		if s.running || s.metric < 3e9 || s.idle < time.Second {
			t.Errorf("the sessions ended %s after the metric %d, want time for routers to apply a last-resort metric", s.idle, s.metric)
		}
		p = startAs(t, "lb-1", node, &fakeLeases{}, dir, s.install)
		want("from the checkpoint", true, false)
	})
}

// A busy node has its VIPs seconds before the sloppy mode.
func TestADirectorAttractsTrafficOnlyInSloppyMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const preferred = 1e9
		node, s := newNode(11), &fakeSpeaker{}
		node.slow = 3 * time.Second
		p := startAs(t, "lb-1", node, &fakeLeases{}, t.TempDir(), s.install)
		settings := pool()
		settings.BGP = &bgp.Settings{ASN: 64513, Peers: []bgp.Peer{{Name: "router", Address: netip.MustParseAddr("192.0.2.1"), PasswordKey: "key"}}}
		p.SetBGPPasswords(map[string][]byte{"key": []byte("right")})
		p.Join(settings)
		advance(15 * time.Second)
		p.planBy("mh", vip1)
		var metric uint32
		for start := time.Now(); metric != preferred; {
			if time.Since(start) > time.Minute {
				t.Fatalf("the metric is still %d; %+v", metric, p.Status().Routing)
			}
			advance(100 * time.Millisecond)
			s.locked(func() { metric = s.metric })
		}
		wantSloppy(t, "with the preferred metric", node, true)
	})
}
