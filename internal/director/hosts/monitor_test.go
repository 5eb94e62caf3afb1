package hosts

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

func TestReachOfAWatchedHost(t *testing.T) {
	for name, tc := range map[string]struct {
		host          netip.Addr
		before, after behavior
		want          Reach
	}{
		"it dies":                        {worker, healthy, dead, Unreachable},
		"it dies behind ARP suppression": {worker, healthy, onlyARP, Silent},
		"it returns":                     {worker, dead, healthy, Reached},
		"it has a firewall":              {worker, onlyARP, onlyARP, Resolved},
		"it limits the rate of ICMP":     {worker, healthy, blocksICMP, Reached},
		"the link fails":                 {worker, healthy, behavior{linkDown: true}, Unknown},
		"it is this node":                {ownAddress.Addr(), dead, behavior{linkDown: true}, Reached},
		"a routed host dies":             {routedHost, healthy, dead, Silent},
		"it limits ICMP too":             {routedHost, healthy, blocksICMP, Reached},
		"it has never answered":          {routedHost, dead, dead, Unknown},
		"its route is gone":              {routedHost, healthy, behavior{noRoute: true}, Unreachable},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t, tc.before)
			watch := func() Reach { return n.Watch(netip.AddrPortFrom(tc.host, 80)) }
			poll(5, watch)
			n.set(tc.after)
			for _, seconds := range []float64{5, 60} {
				if got := poll(seconds, watch); got != tc.want {
					t.Errorf("%s: the reach after %.0f s is %d, want %d", name, seconds, got, tc.want)
				}
			}
		})
	}
}

func TestARPIsSentSparingly(t *testing.T) {
	for name, tc := range map[string]struct {
		host                    netip.Addr
		behavior                behavior
		maxRequests, broadcasts int64
	}{
		"echo requests replace it": {worker, healthy, 1, 1},
		"it is unicast":            {worker, onlyARP, 11, 1},
		"a routed host gets none":  {routedHost, dead, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t, tc.behavior)
			poll(10, func() Reach { return n.Watch(netip.AddrPortFrom(tc.host, 0)) })
			if n.requests.Load() > tc.maxRequests || n.broadcasts.Load() != tc.broadcasts {
				t.Errorf("%s: %d requests with %d broadcasts", name, n.requests.Load(), n.broadcasts.Load())
			}
		})
	}
}

func TestFailureOnTheLinkTakesThreeTimelyRequests(t *testing.T) {
	for late, want := range map[bool][]Reach{
		false: {Reached, Reached, Reached, Unreachable},
		true:  {Reached, Reached, Reached, Reached},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &fakeNetwork{Table: NewTable(Probes{})}
			m := &monitor{table: n.Table, link: n, pinger: &fakePinger{network: n}, hurry: wakeup.NewSignal(), index: 3}
			n.monitors["eth0"] = m
			n.UseLinks(func(netip.Addr) string { return "eth0" })
			n.set(healthy)
			n.OnLink(worker)
			m.round(false)
			n.set(dead)
			var got []Reach
			for range want {
				time.Sleep(300 * time.Millisecond)
				m.round(late)
				got = append(got, n.OnLink(worker))
			}
			if !slices.Equal(got, want) {
				t.Errorf("with late = %t, the rounds give %v, want %v", late, got, want)
			}
		})
	}
}

func TestRoundAfterAStallIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &monitor{}
		for stall, want := range map[time.Duration]bool{0: false, time.Second: true} {
			if got := m.await(t.Context(), time.Now().Add(-stall)); got != want {
				t.Errorf("after a stall of %s, late = %t", stall, got)
			}
		}
	})
}
