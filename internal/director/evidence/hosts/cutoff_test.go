package hosts

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// director has one host for each of two VIPs.
type director struct {
	*CutOff
	set   peers.Set
	hosts [2]Reach
}

// newPair returns two directors whose states reach each other at once.
func newPair() (pair [2]*director) {
	for i := range pair {
		d := &director{set: peers.Set{List: []peers.Peer{{Node: "peer"}}}}
		d.set.Gossip.Members = []gossip.Member{{Node: "peer", Liveness: statetest.Alive}}
		d.set.Gossip.Members[0].State.Candidate = true
		var replanned wakeup.Set[netstate.Key]
		replanned.Add(netstate.Key{Addr: netip.MustParseAddr("192.0.2.0")}, netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")})
		d.CutOff = NewCutOff(statetest.NewEnv(1, &d.set), CutOffConfig{
			Replanned: replanned.Take,
			Plan: func(key netstate.Key) (desired plan.Desired, found bool) {
				desired.State.Destinations = map[netstate.DestinationKey]netstate.Destination{{Addr: key.Addr}: {Weight: 1}}
				return desired, true
			},
			Watch:        func(host netip.AddrPort) Reach { return d.hosts[host.Addr().As4()[3]] },
			APIReachable: func() bool { return false },
			Publish:      func(change func(*gossip.State)) { change(&pair[1-i].set.Gossip.Members[0].State) },
		})
		pair[i] = d
	}
	return pair
}

// run returns the last result of the first director.
func run(pair [2]*director, d time.Duration) (last Comparison) {
	for range d / (time.Second / 2) {
		time.Sleep(time.Second / 2)
		pair[1].Sync()
		last = pair[0].Sync()
	}
	return last
}

const alive, absent = Reached, Unreachable

func TestSuccessors(t *testing.T) {
	type hosts = [2]Reach
	moves := map[int][]string{0: {"peer"}}
	for name, tc := range map[string]struct {
		own, peer hosts
		want      map[int][]string
	}{
		"cut off":                           {hosts{absent, alive}, hosts{alive, alive}, moves},
		"cut off from hosts without ICMP":   {hosts{absent, absent}, hosts{Resolved, alive}, moves},
		"cut off behind ARP suppression":    {hosts{Silent, alive}, hosts{alive, alive}, moves},
		"cut off, and another host is dead": {hosts{absent, absent}, hosts{alive, absent}, moves},
		"a dead host":                       {hosts{absent, alive}, hosts{absent, alive}, nil},
		"it died before the peer started":   {hosts{Silent, alive}, hosts{Resolved, alive}, nil},
		"a host has never answered":         {hosts{Unknown, alive}, hosts{alive, alive}, nil},
		"the peer lacks another host":       {hosts{absent, alive}, hosts{alive, absent}, map[int][]string{0: nil}},
		"the peer may lack another host":    {hosts{absent, alive}, hosts{alive, Unknown}, map[int][]string{0: nil}},
	} {
		synctest.Test(t, func(t *testing.T) {
			pair := newPair()
			pair[0].hosts = tc.own
			pair[1].hosts = tc.peer
			if diff := cmp.Diff(tc.want, run(pair, 5*time.Second).Successors); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
		})
	}
}

func TestPeerOfAnEarlierVersionIsNoSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newPair()
		pair[0].hosts = [2]Reach{absent, alive}
		pair[1].hosts = [2]Reach{alive, alive}
		// The peer reaches all hosts, but has not published that.
		pair[1].cfg.Publish = func(func(*gossip.State)) {}
		if got := run(pair, time.Minute); got.HeldDown {
			t.Errorf("result = %+v, want none", got)
		}
	})
}

func TestFlappingServerAndHoldDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newPair()
		for i, step := range []struct {
			own, peer Reach
			seconds   time.Duration
			heldDown  bool
		}{
			// This director is first to notice each failure, and last to notice each return.
			{absent, alive, 3, false},
			{absent, absent, 1, false},
			{absent, alive, 3, false},
			{alive, alive, 1, false},
			{absent, alive, 5, true},
			{alive, alive, 59, true},
			{alive, alive, 2, false},
		} {
			pair[0].hosts[0] = step.own
			pair[1].hosts[0] = step.peer
			if got := run(pair, step.seconds*time.Second); got.HeldDown != step.heldDown {
				t.Errorf("step %d: %+v, want held down: %t", i, got, step.heldDown)
			}
		}
	})
}

func TestOnlyCurrentEvidenceMovesAVIP(t *testing.T) {
	for name, wait := range map[string]func([2]*director) Comparison{
		"the peer is dead": func(pair [2]*director) Comparison {
			pair[0].set.Gossip.Members[0].Liveness = liveness.Status{State: liveness.Dead}
			return run(pair, time.Minute)
		},
		"this process has stalled": func(pair [2]*director) Comparison {
			time.Sleep(time.Minute)
			return run(pair, time.Second)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			pair := newPair()
			pair[0].hosts = [2]Reach{absent, alive}
			pair[1].hosts = [2]Reach{alive, alive}
			run(pair, time.Second)
			if got := wait(pair); got.HeldDown {
				t.Errorf("%s: the result is %+v, want none", name, got)
			}
		})
	}
}

// The second host is probed only once the first has failed, and its result takes four more seconds.
func TestConfirmationBeginsWithTheFirstFailedHost(t *testing.T) {
	for second, wantCutOff := range map[Reach]bool{absent: true, alive: false, Unknown: false} {
		synctest.Test(t, func(t *testing.T) {
			pair := newPair()
			for _, d := range pair {
				d.hosts = [2]Reach{alive, alive}
				d.cfg.Plan = func(netstate.Key) (plan.Desired, bool) {
					return plantest.Plan(netstate.Key{}, netip.MustParseAddr("192.0.2.0"), netip.MustParseAddr("192.0.2.1")), true
				}
			}
			pair[0].hosts = [2]Reach{absent, Unknown}
			run(pair, slowInterval+confirmAfter)
			pair[0].hosts[1] = second
			if got := run(pair, time.Second/2); got.HeldDown != wantCutOff {
				t.Errorf("with the reach %d, the result is %+v, want cut off: %t", second, got, wantCutOff)
			}
		})
	}
}

func TestOneHostThatAnswersServesAVIP(t *testing.T) {
	var desired plan.Desired
	desired.State.Destinations = map[netstate.DestinationKey]netstate.Destination{}
	last := worker
	for range 8 {
		last = last.Next()
		desired.State.Destinations[netstate.DestinationKey{Addr: last, Port: 80}] = netstate.Destination{Weight: 1}
	}
	set, _ := hostsOf(desired)
	got := set.reach(func(host netip.AddrPort) Reach {
		return map[bool]Reach{true: alive, false: absent}[host == netip.AddrPortFrom(last, 80)]
	})
	if got != Reached {
		t.Errorf("the reach is %d, although the last of 8 hosts answers", got)
	}
}

func TestDirectorWithoutRouteIsCutOffUnlessTheServersAreInAnotherRack(t *testing.T) {
	for _, rackBound := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			pair := newPair()
			pair[1].hosts = [2]Reach{alive, alive}
			pair[0].cfg.Plan = func(netstate.Key) (desired plan.Desired, found bool) {
				desired.Servers = map[netstate.DestinationKey]plan.Server{{Addr: worker}: {Reason: v1alpha1.ReasonNotAdjacent}}
				desired.Policies = map[netstate.ServiceKey]*plan.Policy{{}: {RackBound: rackBound}}
				return desired, true
			}
			if got := run(pair, 5*time.Second); got.HeldDown == rackBound {
				t.Errorf("with RackBound = %t, the result is %+v", rackBound, got)
			}
		})
	}
}
