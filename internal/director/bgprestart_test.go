package director

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

func poolWithRestartTime(restartTime time.Duration) state.Pool {
	settings := pool()
	settings.BGP = &bgp.Settings{ASN: 64513, Peers: []bgp.Peer{{Name: "router", Address: netip.MustParseAddr("192.0.2.1"), RestartTime: restartTime}}}
	return settings
}

// startWithBGP starts a director whose node, at exit, turns out to be removed or not.
func startWithBGP(t *testing.T, node *fakeNode, dir string, removed bool) (*process, *fakeSpeaker) {
	t.Helper()
	s := &fakeSpeaker{}
	return startAs(t, "lb-1", node, &fakeLeases{}, dir, func(c *Config) {
		s.install(c)
		c.Removed = func(ctx context.Context) bool { return removed && ctx.Err() == nil }
	}), s
}

func TestRoutersKeepRoutesOnlyForARestart(t *testing.T) {
	leave := func(p *process) { _ = p.Leave(context.Background()) }
	switchPool := func(p *process) {
		other := pool()
		other.Name = "other"
		p.Join(other)
	}
	for name, tc := range map[string]struct {
		restartTime time.Duration
		removed     bool
		end         func(*process)
		want        bool
	}{
		"restart":                 {time.Minute, false, (*process).stop, true},
		"restart without setting": {0, false, (*process).stop, false},
		"node removed":            {time.Minute, true, (*process).stop, false},
		"pool left":               {time.Minute, false, leave, false},
		"pool switched":           {time.Minute, false, switchPool, false},
		"pool switched at exit":   {time.Minute, false, func(p *process) { switchPool(p); p.stop() }, false},
		"BGP disabled":            {time.Minute, false, func(p *process) { p.Join(pool()) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, s := startWithBGP(t, newNode(11), t.TempDir(), tc.removed)
				p.Join(poolWithRestartTime(tc.restartTime))
				p.plan(vip1)
				advance(5 * time.Second)
				tc.end(p)
				advance(10 * time.Second)
				s.locked(func() {
					if s.routes == 0 || s.running || s.keptRoutes != tc.want {
						t.Errorf("advertised %d routes, running = %t, kept the routes = %t; want %t", s.routes, s.running, s.keptRoutes, tc.want)
					}
				})
			})
		})
	}
}

// The second process has only the checkpoint.
func TestRestartedDirectorConnectsWithAllRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, dir := newNode(11), t.TempDir()
		p, s := startWithBGP(t, node, dir, false)
		p.Join(poolWithRestartTime(time.Minute))
		p.plan(vip1, vip2)
		advance(5 * time.Second)
		p.stop()
		if s.identity.Restarted {
			t.Error("a director with an empty kernel reported a restart")
		}

		p, s = startWithBGP(t, node, dir, false)
		advance(5 * time.Second)
		s.locked(func() {
			if !s.identity.Restarted || s.firstRoutes != 2 {
				t.Errorf("connected as %+v with %d routes, want a restart with 2", s.identity, s.firstRoutes)
			}
		})
		if len(s.neighbors) != 1 || s.neighbors[0].RestartTime != time.Minute {
			t.Errorf("the neighbors are %+v, want the restart time of the checkpoint", s.neighbors)
		}

		if err := p.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.Join(poolWithRestartTime(time.Minute))
		advance(5 * time.Second)
		s.locked(func() {
			if !s.running || s.identity.Restarted {
				t.Errorf("after a cleanup: running = %t as %+v, want no restart", s.running, s.identity)
			}
		})
	})
}

func TestRestartedDirectorConnectsOnlyWithItsPlans(t *testing.T) {
	for restartTime, waits := range map[time.Duration]bool{0: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			first := active(t, &fakeLeases{}, t.TempDir())
			first.stop()
			p, s := startWithBGP(t, first.node, t.TempDir(), false)
			p.Join(poolWithRestartTime(restartTime))
			want := func(when string, running bool) {
				t.Helper()
				advance(5 * time.Second)
				s.locked(func() {
					if s.running != running {
						t.Errorf("restart time %s, %s: the speaker runs = %t", restartTime, when, s.running)
					}
				})
			}
			want("without plans", !waits)
			p.plan(vip1)
			want("with plans", true)
		})
	}
}
