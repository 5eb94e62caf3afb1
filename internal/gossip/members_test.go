package gossip

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

var (
	noon     = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	peerAddr = netip.MustParseAddrPort("192.0.2.12:7956")
)

func after(d time.Duration) time.Time { return noon.Add(d) }

// stateOf returns a message of lb-2 that claims group 0, with its number as the epoch.
func stateOf(started int64, number uint64) stateMessage {
	return stateMessage{
		State:    State{Node: "lb-2", Instance: "x", Claims: []Claim{{Epoch: int64(number)}}},
		Sequence: sequence{Started: started, Number: number}, Interval: activeInterval,
	}
}

func TestOlderMessageNeverOverwritesNewer(t *testing.T) {
	for name, tc := range map[string]struct {
		known, next stateMessage
		knownDirect bool
		nextDirect  bool
		at          time.Duration
		want        uint64
		wantRelayed bool
	}{
		"newer":                                {stateOf(1, 5), stateOf(1, 6), true, true, 0, 6, false},
		"older":                                {stateOf(1, 5), stateOf(1, 4), true, true, 0, 5, false},
		"newer, relayed":                       {stateOf(1, 5), stateOf(1, 6), true, false, 0, 6, true},
		"same, relayed":                        {stateOf(1, 5), stateOf(1, 5), true, false, 0, 5, false},
		"same, direct after relayed":           {stateOf(1, 5), stateOf(1, 5), false, true, 0, 5, false},
		"older direct after newer relayed":     {stateOf(1, 5), stateOf(1, 4), false, true, 0, 5, true},
		"later process":                        {stateOf(1, 5), stateOf(2, 1), true, true, 0, 1, false},
		"earlier process":                      {stateOf(2, 1), stateOf(1, 9), true, true, 0, 1, false},
		"earlier process, relayed":             {stateOf(2, 1), stateOf(1, 9), true, false, time.Hour, 1, false},
		"clock was set back":                   {stateOf(2, 1), stateOf(1, 9), true, true, clockResetTimeout, 9, false},
		"direct after a relayed later process": {stateOf(2, 1), stateOf(1, 9), false, true, 0, 9, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newMemberTable("lb-1", 3*activeInterval)
			b.applyState(tc.known, nil, tc.knownDirect, noon)
			b.applyState(tc.next, nil, tc.nextDirect, after(tc.at))
			m := b.list(after(tc.at), time.Time{})[0]
			if got := m.State.Claims[0].Epoch; got != int64(tc.want) || m.Relayed != tc.wantRelayed {
				t.Errorf("stored message %d, relayed: %t; want %d, %t", got, m.Relayed, tc.want, tc.wantRelayed)
			}
		})
	}
}

func TestOnlyDirectMessagesCountAsSeen(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	if result := b.applyState(stateOf(1, 1), nil, false, noon); !result.changed || result.needsJoin {
		t.Errorf("relayed message: %+v, want only a change", result)
	}
	if m := b.list(noon, time.Time{})[0]; !m.LastSeen.IsZero() || !m.Relayed || len(m.State.Claims) != 1 || len(m.DirectClaims) != 0 {
		t.Errorf("after a relayed message: %+v", m)
	}
	// The direct copy is a change, because its claims count.
	if result := b.applyState(stateOf(1, 1), nil, true, after(time.Second)); !result.changed || !result.needsJoin {
		t.Errorf("direct message: %+v, want a change and a join", result)
	}
	if m := b.list(noon, time.Time{})[0]; !m.LastSeen.Equal(after(time.Second)) || m.Relayed || len(m.DirectClaims) != 1 {
		t.Errorf("after a direct message: %+v", m)
	}
	again := stateOf(1, 2)
	again.State = stateOf(1, 1).State
	if result := b.applyState(again, nil, false, after(2*time.Second)); result.changed {
		t.Errorf("relayed copy of the same state: %+v, want no change", result)
	}
	if m := b.list(noon, time.Time{})[0]; !m.LastSeen.Equal(after(time.Second)) || m.Relayed {
		t.Errorf("after a relayed copy: %+v", m)
	}
	if result := b.applyState(stateOf(1, 1), nil, true, after(2*time.Second)); result.changed {
		t.Errorf("duplicate message: %+v, want no change", result)
	}
	if m := b.list(noon, time.Time{})[0]; !m.LastSeen.Equal(after(time.Second)) {
		t.Errorf("a duplicate message advanced the last-seen time: %+v", m)
	}
}

// Relayed messages overtake the direct ones, as on a busy node.
func TestFasterRelaysDoNotCauseSilence(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	for i := range 10 {
		now, m := after(time.Duration(i)*activeInterval), stateOf(1, uint64(i+1))
		later := stateOf(1, uint64(i+3))
		m.Claims, later.Claims = nil, nil
		b.applyState(later, nil, false, now)
		b.applyState(m, nil, true, now)
		if got := b.list(now, time.Time{})[0]; !got.LastSeen.Equal(now) || got.Relayed {
			t.Fatalf("after %d messages: %+v, want it to be seen just now", i+1, got)
		}
	}
}

func TestOwnNodeIsNotAMember(t *testing.T) {
	b := newMemberTable("lb-2", 3*activeInterval)
	b.applyState(stateOf(1, 1), nil, true, noon)
	b.markJoined("lb-2", peerAddr)
	if all := b.list(noon, time.Time{}); len(all) != 0 {
		t.Errorf("members: %+v", all)
	}
}

func TestDeathRequiresFailedProbesAndSilence(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	resumedAt := time.Time{}
	expect := func(d time.Duration, what string, alive, dead bool, diedAt time.Duration) {
		t.Helper()
		m := b.list(after(d), resumedAt)[0]
		if m.Liveness.Running() != alive || m.Liveness.Is(liveness.Dead) != dead || dead && !m.Liveness.DiedAt.Equal(after(diedAt)) {
			t.Errorf("%s: %+v, want alive %t, dead %t after %s", what, m, alive, dead, diedAt)
		}
	}
	b.markJoined("lb-2", peerAddr)
	b.applyState(stateOf(1, 1), nil, true, after(0))
	expect(0, "joined", true, false, 0)
	expect(time.Minute, "silent but answering probes", true, false, 0)

	b.markDown("lb-2", after(100*time.Millisecond))
	expect(199*time.Millisecond, "failed probes, recent message", true, false, 0)
	expect(200*time.Millisecond, "failed probes, no recent message", false, true, 200*time.Millisecond)
	b.applyState(stateOf(1, 2), nil, true, after(300*time.Millisecond))
	expect(400*time.Millisecond, "sent another message", true, false, 0)
	expect(time.Second, "stopped sending again", false, true, 500*time.Millisecond)

	resumedAt = after(time.Hour)
	expect(time.Hour, "this process stalled for an hour", false, false, 0)
	expect(time.Hour+200*time.Millisecond, "no message after the stall", false, true, time.Hour+200*time.Millisecond)

	b.markJoined("lb-2", peerAddr)
	expect(2*time.Hour, "rejoined", true, false, 0)
	b.markDown("lb-2", after(3*time.Hour))
	expect(3*time.Hour, "failed again", false, true, 3*time.Hour)
}

// Silence is not death, and ends with the next message.
func TestMissingMessagesCauseSilence(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	resumedAt := time.Time{}
	expect := func(d time.Duration, what string, silentAt time.Duration) {
		t.Helper()
		m := b.list(after(d), resumedAt)[0]
		if want := silentAt >= 0; m.Liveness.Lost() != want || want &&
			!m.Liveness.LostAt.Equal(after(silentAt)) || m.Liveness.Is(liveness.Dead) {
			t.Errorf("%s: %+v, want it silent after %s", what, m, silentAt)
		}
	}
	b.markJoined("lb-2", peerAddr)
	expect(time.Hour, "never seen", -1)
	b.applyState(stateOf(1, 1), nil, true, after(0))
	if next := b.nextSilence(after(80*time.Millisecond), resumedAt); !next.Equal(after(175 * time.Millisecond)) {
		t.Errorf("nextSilence() = %s, want 175 ms after the message", next)
	}
	expect(174*time.Millisecond, "two are missing, and the third is late", -1)
	expect(175*time.Millisecond, "three are missing", 175*time.Millisecond)
	if next := b.nextSilence(after(175*time.Millisecond), resumedAt); !next.IsZero() {
		t.Errorf("nextSilence() = %s, want zero", next)
	}
	if result := b.applyState(stateOf(1, 2), nil, true, after(time.Second)); !result.changed {
		t.Error("the end of a silence is not reported as a change")
	}
	expect(time.Second, "sent another message", -1)
	resumedAt = after(2 * time.Second)
	expect(2*time.Second, "this process stalled", -1)
	expect(2175*time.Millisecond, "no message after the stall", 2175*time.Millisecond)

	idle := stateOf(1, 3)
	idle.Interval = idleInterval
	b.applyState(idle, nil, true, after(3*time.Second))
	expect(4*time.Second, "idle interval", -1)
	last := stateOf(1, 4)
	last.Sequence.Leaving = true
	b.applyState(last, nil, true, after(5*time.Second))
	expect(time.Hour, "left", -1)

	b.minSilence = time.Second
	b.applyState(stateOf(2, 1), nil, true, after(2*time.Hour))
	expect(2*time.Hour+time.Second-1, "long probe interval", -1)
}

func TestUnseenMemberDiesByProbesAlone(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	b.markJoined("lb-2", peerAddr)
	b.markDown("lb-2", noon)
	if m := b.list(noon, time.Time{})[0]; !m.Liveness.Is(liveness.Dead) || !m.LastSeen.IsZero() {
		t.Errorf("%+v, want it dead and never seen", m)
	}
}

func TestMemberThatLeftIsNotDead(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	b.markJoined("lb-2", peerAddr)
	b.applyState(stateOf(1, 1), nil, true, noon)
	last := stateOf(1, 2)
	last.Sequence.Leaving = true
	b.applyState(last, nil, true, noon)
	b.markDown("lb-2", noon)
	b.applyState(stateOf(1, 1), nil, true, noon) // delayed in transit
	m := b.list(after(time.Minute), time.Time{})[0]
	if !m.Liveness.Is(liveness.Left) || m.Liveness.Is(liveness.Dead) || m.Liveness.Running() ||
		len(m.State.Claims) != 0 || len(b.targets()) != 0 || len(b.relays()) != 0 {
		t.Errorf("%+v, want it to have left, without claims and not as a target", m)
	}
	// A new process starts on the node.
	if result := b.applyState(stateOf(2, 1), nil, true, noon); !result.needsJoin || !result.changed {
		t.Errorf("message of the new process: %+v, want a change and a join", result)
	}
	b.markJoined("lb-2", peerAddr)
	if m := b.list(noon, time.Time{})[0]; m.Liveness.Is(liveness.Left) || !m.Liveness.Running() || len(m.State.Claims) != 1 {
		t.Errorf("%+v, want it to be back", m)
	}
}

func TestDeadMemberStaysWhileItIsAPeer(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	b.markJoined("lb-2", peerAddr)
	if b.retain(nil) {
		t.Error("a current member was forgotten because it is not a peer")
	}
	b.markDown("lb-2", noon)
	if b.retain(map[string]bool{"lb-2": true}) || len(b.targets()) != 1 {
		t.Error("a dead peer was forgotten")
	}
	if !b.retain(map[string]bool{"lb-3": true}) || len(b.list(noon, time.Time{})) != 0 {
		t.Error("a dead member that is no longer a peer was kept")
	}
}

func TestViewMember(t *testing.T) {
	v := View{Members: []Member{{Node: "lb-2", LastSeen: noon}, {Node: "lb-3"}}}
	if m, found := v.Member("lb-2"); !found || !m.LastSeen.Equal(noon) {
		t.Errorf("lb-2 is %+v, found: %t", m, found)
	}
	if _, found := v.Member("lb-1"); found {
		t.Error("lb-1 was found")
	}
}

func TestMembersAreBounded(t *testing.T) {
	b := newMemberTable("lb-1", 3*activeInterval)
	for i := range 2 * maxMembers {
		m := stateOf(1, 1)
		m.Node = time.Duration(i).String()
		b.applyState(m, nil, true, noon)
	}
	if n := len(b.list(noon, time.Time{})); n != maxMembers {
		t.Errorf("%d members", n)
	}
}

func TestSuspicionDependsOnlyOnTheLastHeartbeat(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct{ heartbeat, overdue, silent time.Duration }{
		{0, 75 * ms, 175 * ms}, {10 * ms, 15 * ms, 25 * ms}, {50 * ms, 75 * ms, 125 * ms}, {time.Second, 2400 * ms, 2500 * ms},
	} {
		b := newMemberTable("lb-1", 0)
		b.markJoined("lb-2", peerAddr)
		for i := range 3 {
			at, m := after(time.Duration(i)*tc.silent), stateOf(1, uint64(i+1))
			m.Heartbeat = tc.heartbeat
			b.applyState(m, nil, true, at)
			for age, want := range map[time.Duration]liveness.State{
				tc.overdue - 1: liveness.Alive, tc.overdue: liveness.Overdue, tc.silent - 1: liveness.Overdue, tc.silent: liveness.Silent,
			} {
				resumed := at.Add(age)
				if got := b.list(resumed, resumed)[0].Suspected().State; got != want {
					t.Errorf("heartbeat %s: state %d after %s, want %d", tc.heartbeat, got, age, want)
				}
			}
			if b.anyLate(at.Add(activeInterval)) || !b.anyLate(at.Add(75*ms)) {
				t.Fatal("probes must resume exactly when a message is late")
			}
		}
	}
}

func TestLeaveBeforeJoinIsNotDeath(t *testing.T) {
	b, last := newMemberTable("lb-1", 0), stateOf(1, 1)
	last.Sequence.Leaving = true
	b.applyState(last, nil, true, noon)
	b.markJoined("lb-2", peerAddr)
	b.markDown("lb-2", noon)
	if got := b.list(after(time.Minute), time.Time{})[0].Liveness; !got.Is(liveness.Left) {
		t.Errorf("liveness = %+v, want Left", got)
	}
}
