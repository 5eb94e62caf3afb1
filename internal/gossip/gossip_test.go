package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

func TestClaimReachesAllMembers(t *testing.T) {
	for _, n := range []int{1, 2, 3, 7} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			s := newNetwork(t)
			var all []*director
			for i := range n {
				all = append(all, s.start(i+1, n, nil))
			}
			all[0].PublishState(claiming(7))
			for _, d := range all[1:] {
				d.await("lb-1 claims", sees("lb-1", 7))
				d.await("all have joined", func(v View) bool { return v.AliveCount() == n-1 && len(v.Members) == n-1 })
			}
			all[0].await("all have joined", func(v View) bool { return v.AliveCount() == n-1 })
			all[0].PublishState(State{})
			for _, d := range all[1:] {
				d.await("lb-1 drops its claim", sees("lb-1", 0))
			}
		})
	}
}

// The test cuts the active director off. The bounds are wide: one lost packet must not count as a
// death, and detection must be much faster than a Lease's expiry.
func TestFailureIsDetected(t *testing.T) {
	for _, n := range []int{2, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			s := newNetwork(t)
			active, standby := s.start(1, n, nil), s.start(2, n, nil)
			for i := 3; i <= n; i++ {
				s.start(i, n, nil).await("lb-1 has joined", sees("lb-1", 0))
			}
			active.PublishState(claiming(3))
			standby.await("lb-1 claims", sees("lb-1", 3))
			cutAt := time.Now()
			for i := 1; i <= n; i++ {
				s.setCut(true, active.addr, addrOf(i))
				s.setCut(true, addrOf(i), active.addr)
			}
			v := standby.await("lb-1 is silent", isSilent("lb-1"))
			m, _ := v.Member("lb-1")
			if took := m.Liveness.LostAt.Sub(m.LastSeen); took < 3*activeInterval || took > 4*activeInterval && v.ResumedAt.Before(cutAt) {
				t.Errorf("silent after %s: %+v", took, m)
			}
			v = standby.await("lb-1 is dead", isDead("lb-1"))
			m, _ = v.Member("lb-1")
			if m.Liveness.Running() || m.Liveness.Is(liveness.Left) || len(m.State.Claims) != 1 || m.State.Claims[0].Epoch != 3 || m.Relayed {
				t.Errorf("the dead member is %+v, want its last state", m)
			}
			if m.LastSeen.After(cutAt.Add(time.Second)) || !m.Liveness.Lost() {
				t.Errorf("last seen at %s, silent: %t", m.LastSeen, m.Liveness.Lost())
			}
			if took := m.Liveness.DiedAt.Sub(m.LastSeen); took < 200*time.Millisecond || took > 1500*time.Millisecond && v.ResumedAt.Before(cutAt) {
				t.Errorf("declared dead %s after its last message", took)
			}
			active.await("lb-2 is dead", isDead("lb-2"))

			for i := 1; i <= n; i++ {
				s.setCut(false, active.addr, addrOf(i))
				s.setCut(false, addrOf(i), active.addr)
			}
			standby.await("lb-1 is back", sees("lb-1", 3))
			active.await("lb-2 is back", sees("lb-2", 0))
		})
	}
}

// Only one direction is cut, so probes fail although messages arrive.
func TestMemberThatStillSendsIsNotDead(t *testing.T) {
	s := newNetwork(t)
	active, standby := s.start(1, 2, nil), s.start(2, 2, nil)
	active.PublishState(claiming(3))
	standby.await("lb-1 claims", sees("lb-1", 3))
	active.await("lb-2 has joined", sees("lb-2", 0))
	s.setCut(true, standby.addr, active.addr)
	active.await("lb-2 is dead", isDead("lb-2"))
	v := standby.View()
	if m, _ := v.Member("lb-1"); m.Liveness.Is(liveness.Dead) && v.ResumedAt.IsZero() {
		t.Errorf("declared dead: %+v", m)
	}
	s.setCut(false, standby.addr, active.addr)
	active.await("lb-2 is back", sees("lb-2", 0))
}

func TestNewMemberGetsRelayedState(t *testing.T) {
	s := newNetwork(t)
	active, other := s.start(1, 3, nil), s.start(2, 3, nil)
	active.PublishState(claiming(3))
	other.await("lb-1 claims", sees("lb-1", 3))
	// The third director gets no direct message from the first.
	s.setCut(true, active.addr, addrOf(3))
	third := s.start(3, 3, nil)
	v := third.await("lb-1 is known", func(v View) bool {
		m, _ := v.Member("lb-1")
		return len(m.State.Claims) == 1
	})
	if m, _ := v.Member("lb-1"); !m.Relayed || !m.LastSeen.IsZero() {
		t.Errorf("%+v, want only relayed state", m)
	}
}

func TestGracefulLeaveIsNotDeath(t *testing.T) {
	s := newNetwork(t)
	active, standby := s.start(1, 2, nil), s.start(2, 2, nil)
	active.PublishState(claiming(3))
	standby.await("lb-1 claims", sees("lb-1", 3))
	active.stop()
	v := standby.await("lb-1 has left", func(v View) bool { m, _ := v.Member("lb-1"); return m.Liveness.Is(liveness.Left) })
	if m, _ := v.Member("lb-1"); m.Liveness.Is(liveness.Dead) || m.Liveness.Running() || len(m.State.Claims) != 0 {
		t.Errorf("%+v, want neither a death nor claims", m)
	}
	// A new process starts on the node, at another address.
	again := s.start(1, 2, func(c *Config) { c.Instance, c.Bind = "lb-1-2", addrOf(9) })
	again.PublishState(claiming(4))
	// Its first message can overtake its new address.
	standby.await("lb-1 has moved", func(v View) bool {
		m, _ := v.Member("lb-1")
		return m.Addr == addrOf(9)
	})
	v = standby.await("lb-1 is back", sees("lb-1", 4))
	if m, _ := v.Member("lb-1"); m.State.Instance != "lb-1-2" || m.Addr != addrOf(9) || m.Liveness.Is(liveness.Left) {
		t.Errorf("%+v, want the next process", m)
	}
}

func TestForeignPacketsAreRejected(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"another key":  func(c *Config) { c.Keys = keyList("b") },
		"another pool": func(c *Config) { c.Pool = "edge" },
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			s := newNetwork(t)
			one := s.start(1, 3, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
			two := s.start(2, 3, nil)
			one.await("lb-2 has joined", sees("lb-2", 0))
			foreign := s.start(3, 3, change)
			foreign.PublishState(claiming(9))
			// Send repeated join attempts, and garbage.
			conn, err := net.Dial("udp", netip.AddrPortFrom(one.addr, s.port).String())
			if err != nil {
				t.Fatal(err)
			}
			before := one.faults()
			for poll := 0; one.faults() < before+20 && poll < maxPolls; poll++ {
				for _, garbage := range []string{"x", "\xf4\x07default", "\xf4\xff", strings.Repeat("garbage", 100)} {
					if _, err := conn.Write([]byte(garbage)); err != nil {
						t.Fatal(err)
					}
				}
				foreign.SetPeers(nil)
				foreign.SetPeers([]Peer{{one.node, one.addr}, {two.node, two.addr}})
				time.Sleep(pollInterval)
			}
			if one.faults() < before+20 {
				t.Errorf("%d faults were counted, want more", one.faults()-before)
			}
			if v := one.View(); len(v.Members) != 1 || !sees("lb-2", 0)(v) {
				t.Errorf("members: %+v", v.Members)
			}
			if v := foreign.View(); len(v.Members) != 0 {
				t.Errorf("the foreign director knows %+v", v.Members)
			}
			one.stop()
			if lines := strings.Count(log.String(), "level=WARN"); lines < 1 || lines > 3 {
				t.Errorf("%d warnings, want 1 to 3:\n%s", lines, log.String())
			}
		})
	}
}

func TestKeyRotationKeepsMembersAlive(t *testing.T) {
	s := newNetwork(t)
	grace := func(c *Config) { c.keyGrace = time.Second }
	one, two := s.start(1, 2, grace), s.start(2, 2, grace)
	one.PublishState(claiming(1))
	two.await("lb-1 claims", sees("lb-1", 1))
	one.await("lb-2 has joined", sees("lb-2", 0))
	if err := one.SetKeys(keyList("b")); err != nil {
		t.Fatal(err)
	}
	one.PublishState(claiming(2))
	two.await("lb-1 claims in the old key", sees("lb-1", 2))
	if err := two.SetKeys(keyList("b")); err != nil {
		t.Fatal(err)
	}
	// The third director has only the new key, so it only sees members that encrypt with it.
	third := s.start(3, 3, func(c *Config) { c.Keys = keyList("b") })
	third.await("lb-1 claims in the new key", sees("lb-1", 2))
	third.await("lb-2 has joined", sees("lb-2", 0))
	one.PublishState(claiming(3))
	two.await("lb-1 claims", sees("lb-1", 3))
	for _, d := range []*director{one, two} {
		for _, m := range d.View().Members {
			// lb-3 could not answer probes in the old key.
			if m.Liveness.Is(liveness.Dead) && m.Node != "lb-3" {
				t.Errorf("%s considers %s dead", d.node, m.Node)
			}
		}
		d.await("lb-3 is alive", sees("lb-3", 0))
	}
	if err := one.SetKeys([][]byte{[]byte("short")}); err == nil {
		t.Error("SetKeys() accepted a short key")
	}
}

func TestInvalidConfigIsAnError(t *testing.T) {
	s := newNetwork(t)
	one := s.start(1, 1, nil)
	one.await("it runs", func(View) bool { one.Gossip.mu.Lock(); defer one.Gossip.mu.Unlock(); return one.list != nil })
	for name, bind := range map[string]netip.Addr{"in use": addrOf(1), "not local": netip.MustParseAddr("192.0.2.99")} {
		g, err := New(Config{Node: "lb-2", Instance: "x", Pool: "default", Bind: bind, Port: s.port, Keys: keyList("a"), Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if err := g.Run(t.Context()); err == nil || !strings.Contains(err.Error(), bind.String()) {
			t.Errorf("%s: Run() = %v, want an error with the address", name, err)
		}
	}
	if _, err := New(Config{Node: "lb-2"}); !errors.Is(err, errNoKeys) {
		t.Errorf("New() = %v, want errNoKeys", err)
	}
	for _, interval := range []time.Duration{-time.Second, time.Millisecond, time.Minute} {
		if _, err := New(Config{Node: "lb-2", Keys: keyList("a"), ProbeInterval: interval}); err == nil {
			t.Errorf("New() accepted the probe interval %s", interval)
		}
	}
}

// With up to ten members, memberlist's suspicion lasts SuspicionMult intervals.
func TestSuspicionTimeoutIsBounded(t *testing.T) {
	for _, interval := range []time.Duration{minProbeInterval, 100 * time.Millisecond, 110 * time.Millisecond, maxProbeInterval} {
		c := memberlistConfig(Config{Node: "lb-1", Bind: addrOf(1), ProbeInterval: interval})
		timeout := time.Duration(c.SuspicionMult) * interval
		if timeout < minSuspicion || c.SuspicionMult < 2 || timeout > minSuspicion+2*interval {
			t.Errorf("with the probe interval %s, a suspicion lasts %s", interval, timeout)
		}
		if c.ProbeTimeout >= c.ProbeInterval || !c.DisableTcpPings || !c.GossipVerifyIncoming || !c.GossipVerifyOutgoing {
			t.Errorf("with a probe every %s: %+v", interval, c)
		}
	}
}

func TestDuplicateNodeNameKeepsFirstMember(t *testing.T) {
	s := newNetwork(t)
	one, two := s.start(1, 3, nil), s.start(2, 3, nil)
	one.await("lb-2 has joined", sees("lb-2", 0))
	two.await("lb-1 has joined", sees("lb-1", 0))
	before := one.faults()
	duplicate := s.start(2, 3, func(c *Config) { c.Bind = addrOf(3) })
	duplicate.SetPeers([]Peer{{one.node, one.addr}})
	one.await("the conflict is noticed", func(View) bool { return one.faults() > before })
	if m, _ := one.View().Member("lb-2"); m.Addr != two.addr {
		t.Errorf("lb-2 is at %s, want its first address", m.Addr)
	}
}
