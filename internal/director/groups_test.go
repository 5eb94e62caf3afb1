package director

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestGroupsStayBalancedAsDirectorsComeAndGo(t *testing.T) {
	for name, tc := range map[string]struct {
		groups int
		all    []string
		want   string
		others string
	}{
		"four among two":  {4, []string{"lb-1", "lb-2"}, "lb-1:2 lb-2:2", "lb-1:4"},
		"three among two": {3, []string{"lb-1", "lb-2"}, "lb-1:2 lb-2:1", "lb-1:3"},
		"six among three": {6, []string{"lb-1", "lb-2", "lb-3"}, "lb-1:2 lb-2:2 lb-3:2", "lb-1:3 lb-2:3"},
		"two among two":   {2, []string{"lb-1", "lb-2"}, "lb-1:1 lb-2:1", "lb-1:2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newFakePool(t, poolWithGroups(tc.groups))
				m.start("lb-1")
				advance(5 * time.Second)
				if got := m.shares(); got != "lb-1:"+string(rune('0'+tc.groups)) {
					t.Fatalf("a lone director announces %s", got)
				}
				m.start(tc.all[1:]...)
				last := tc.all[len(tc.all)-1]
				for range 2 {
					m.observe(30 * time.Second)
					if got := m.shares(); got != tc.want {
						t.Errorf("with %s they announce %s, want %s", last, got, tc.want)
					}
					if moved := m.observe(time.Minute); len(moved) > 0 {
						t.Errorf("groups %v moved although balanced", moved)
					}
					m.stop(last)
					m.observe(30 * time.Second)
					if got := m.shares(); got != tc.others {
						t.Errorf("without %s they announce %s, want %s", last, got, tc.others)
					}
					m.start(last)
				}
			})
		})
	}
}

func TestGroupsStayWithoutPreemption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := poolWithGroups(3)
		p.Election.Preemption.Never = true
		m := newFakePool(t, p)
		m.start("lb-1")
		advance(5 * time.Second)
		m.start("lb-2")
		if moved := m.observe(time.Minute); len(moved) > 0 {
			t.Errorf("groups %v moved", moved)
		}
	})
}

func TestGroupsMoveIndependently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := poolWithGroups(3)
		p.Election.Preemption.Never = true
		m := newFakePool(t, p)
		m.start("lb-1")
		advance(5 * time.Second)
		m.start("lb-2")
		advance(5 * time.Second)
		m.leases.give(1, "lb-2")
		for range 2000 {
			advance(time.Millisecond)
			if got := m.announcers(); got[0] != "lb-1" || got[2] != "lb-1" {
				t.Fatalf("announcers = %q, but only group 1 should move", got)
			}
		}
		if diff := cmp.Diff([]string{"lb-1", "lb-2", "lb-1"}, m.announcers()); diff != "" {
			t.Errorf("announcers (-want +got):\n%s", diff)
		}
		one, two := m.up["lb-1"].Status(), m.up["lb-2"].Status()
		if len(one.Groups) != 2 || one.TotalGroups != 3 || len(two.Groups) != 1 || two.Groups[0].Group != 1 || two.Groups[0].Epoch != 2 {
			t.Errorf("lb-1 reports %+v of %d, lb-2 %+v", one.Groups, one.TotalGroups, two.Groups)
		}
		if one.LastTransition == nil || !strings.HasPrefix(one.LastTransition.Reason, "Standby for group 1") || len(one.Transitions) != 3 {
			t.Errorf("lb-1's last transition is %+v of %+v", one.LastTransition, one.Transitions)
		}
		for number, want := range []string{"lb-1", "lb-2", "lb-1"} {
			for name, p := range m.up {
				role := p.Roles()[number]
				if role.Holder != want || role.Leader != (name == want) || (role.Term != 0) != (name == want) {
					t.Errorf("%s reports %+v for group %d, want holder %s", name, role, number, want)
				}
			}
		}
		// Unknown connections go to the group's current or previous holder.
		if got := m.nodes["lb-1"].relayOf(m.vips[1].Addr); got != second4 {
			t.Errorf("lb-1 relays group 1 to %s, want lb-2", got)
		}
		if got := m.nodes["lb-2"].relayOf(m.vips[1].Addr); got != first4 {
			t.Errorf("lb-2 relays group 1 to %s, want lb-1", got)
		}
		if got := m.nodes["lb-1"].relayOf(m.vips[0].Addr); got.IsValid() {
			t.Errorf("lb-1 relays group 0 to %s, but it had no previous holder", got)
		}
	})
}

func TestRestartRestoresEachGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFakePool(t, poolWithGroups(4))
		m.start("lb-1")
		advance(5 * time.Second)
		m.start("lb-2")
		advance(10 * time.Second)
		want := m.announcers()
		m.leases.setUnavailable(true)
		advance(time.Second)
		m.up["lb-1"].stop()
		m.up["lb-1"] = start(t, "lb-1", m.nodes["lb-1"], m.leases, m.dirs["lb-1"])
		advance(2 * checkpointDelay)
		if diff := cmp.Diff(want, m.announcers()); diff != "" || m.shares() != "lb-1:2 lb-2:2" {
			t.Errorf("announcers (-before +after):\n%s", diff)
		}
	})
}

func TestPoolRecreatedWithOtherGroupCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFakePool(t, poolWithGroups(3))
		m.start("lb-1")
		advance(5 * time.Second)
		p := m.up["lb-1"]
		m.vips, m.pool = oneOfEach(2), poolWithGroups(2)
		p.Join(m.pool)
		advance(time.Second)
		p.plan(m.vips...)
		advance(5 * time.Second)
		if got := m.announcers(); !slices.Equal(got, []string{"lb-1", "lb-1"}) || p.Status().TotalGroups != 2 {
			t.Errorf("%d groups, announcers = %q", p.Status().TotalGroups, got)
		}
		if got := m.leases.holders(3); !slices.Equal(got, []string{"lb-1", "lb-1", ""}) {
			t.Errorf("holders = %q, want the third Lease released", got)
		}
	})
}

func TestAllLeasesAreReleasedConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = election.MaxGroups
		m := newFakePool(t, poolWithGroups(groups))
		m.start("lb-1")
		advance(5 * time.Second)
		m.leases.setSlow(500 * time.Millisecond)
		advance(5 * time.Second)
		began := time.Now()
		m.up["lb-1"].stop()
		// One renewal in flight, then the release.
		if took := time.Since(began); took > 2*500*time.Millisecond+100*time.Millisecond {
			t.Errorf("took %s to release %d groups", took, groups)
		}
		if held := slices.DeleteFunc(m.leases.holders(groups), func(holder string) bool { return holder == "" }); len(held) > 0 {
			t.Errorf("%d Leases are still held", len(held))
		}
	})
}

// Each Lease is renewed once per second, and there are no other requests.
func TestRequestRateWithManyGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFakePool(t, poolWithGroups(election.MaxGroups))
		m.start("lb-1")
		advance(5 * time.Second)
		m.start("lb-2")
		advance(time.Minute)
		before := m.leases.count()
		advance(time.Minute)
		perSecond := float64(m.leases.count()-before) / 60
		t.Logf("%.1f requests a second for %d groups and two directors", perSecond, election.MaxGroups)
		if perSecond > election.MaxGroups+0.5 {
			t.Errorf("%.1f requests a second, want one for each group", perSecond)
		}
	})
}

func TestClaimAffectsOnlyItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFakePool(t, poolWithGroups(3))
		m.start("lb-1")
		advance(5 * time.Second)
		p := m.up["lb-1"]
		p.receive(announce.Claim{VIP: m.vips[2].Addr, MAC: rogue})
		if got := p.Status().Conflicts; len(got) != 1 || got[0].Addr != m.vips[2].Addr {
			t.Errorf("conflicts = %+v", got)
		}
		// Without the API server, a peer's frames are the only evidence.
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", MAC: "02:00:00:00:00:0c", Live: true}})
		m.leases.setUnavailable(true)
		advance(10 * time.Second)
		peer := ethernet.MAC{2, 0, 0, 0, 0, 12}
		p.node.setOwners(m.vips[1].Addr, peer)
		p.receive(announce.Claim{VIP: m.vips[1].Addr, MAC: peer})
		advance(time.Second)
		if diff := cmp.Diff([]string{"lb-1", "", "lb-1"}, m.announcers()); diff != "" {
			t.Errorf("announcers (-want +got):\n%s", diff)
		}
	})
}

func TestKernelAnswersOnlyForOwnGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFakePool(t, poolWithGroups(3))
		m.start("lb-1")
		advance(5 * time.Second)
		answered := func() string {
			var vips []string
			for address := range m.nodes["lb-1"].fake.State().Addresses {
				if address.Link == "eth0" {
					vips = append(vips, address.Addr.String())
				}
			}
			slices.Sort(vips)
			return strings.Join(vips, " ")
		}
		texts := func(numbers ...int) string {
			var vips []string
			for _, number := range numbers {
				vips = append(vips, m.vips[number].Addr.String())
			}
			slices.Sort(vips)
			return strings.Join(vips, " ")
		}
		if got, want := answered(), texts(0, 1, 2); got != want {
			t.Errorf("alone, the kernel answers for %s, want %s", got, want)
		}
		// lb-9 is not a peer, and never renews the Lease.
		m.leases.give(1, "lb-9")
		advance(time.Second)
		if got, want := answered(), texts(0, 2); got != want {
			t.Errorf("while lb-9 holds group 1, the kernel answers for %s, want %s", got, want)
		}
		advance(5 * time.Second)
		if got, want := answered(), texts(0, 1, 2); got != want {
			t.Errorf("with all groups again its kernel answers for %s, want %s", got, want)
		}
		m.start("lb-2")
		advance(2 * time.Second)
		if got := answered(); got != "" {
			t.Errorf("with a peer, the kernel answers for %s", got)
		}
	})
}

// rejectingGroup1 starts two directors. lb-1 holds all groups, and its kernel then starts to reject
// the VIP of group 1.
func rejectingGroup1(t *testing.T, groups int) *fakePool {
	t.Helper()
	p := poolWithGroups(groups)
	p.Election.Preemption.Never = true
	m := newFakePool(t, p)
	m.start("lb-1")
	advance(5 * time.Second)
	m.start("lb-2")
	advance(5 * time.Second)
	m.nodes["lb-1"].Script(func(c kernelCall) kernelFault {
		if c.Method == "Observe" && c.Key == m.vips[1] {
			return kernelFails
		}
		return kernelWorks
	})
	return m
}

func TestRejectedVIPMovesOnlyItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rejectingGroup1(t, 3)
		moved := m.observe(2 * programmer.AuditInterval)
		if diff := cmp.Diff(map[int]bool{1: true}, moved); diff != "" {
			t.Errorf("groups that moved (-want +got):\n%s", diff)
		}
	})
}

// Peers see one flag for all groups, and would dismiss each request.
func TestImpairedDirectorRequestsNoGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rejectingGroup1(t, 2)
		impaired := func(group int) bool {
			p := m.up["lb-1"]
			return roles.Impairments{Rejected: p.rejected()}.Affects(p.current().env.View(), group)
		}
		advance(2 * programmer.AuditInterval)
		if got := m.announcers(); !slices.Equal(got, []string{"lb-1", "lb-2"}) || impaired(0) {
			t.Errorf("announcers = %q, lb-1 impaired for its own group: %t", got, impaired(0))
		}
		m.leases.give(0, "lb-2")
		advance(5 * time.Second)
		if m.announcers()[0] != "lb-2" || !impaired(0) {
			t.Errorf("announcers = %q, lb-1 impaired: %t", m.announcers(), impaired(0))
		}
	})
}

func TestDownNodeIsDetectedPerGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := poolWithGroups(3)
		m := newFakePool(t, p)
		m.start("lb-1")
		advance(5 * time.Second)
		m.start("lb-2", "lb-3")
		advance(20 * time.Second)
		shown := func(name string) map[netip.Addr]bool {
			to := map[netip.Addr]bool{}
			for _, vip := range m.vips {
				if addr := m.nodes[name].relayOf(vip.Addr); addr.IsValid() {
					to[addr] = true
				}
			}
			return to
		}
		// Each director has one group, which lb-1 had before.
		if got := m.shares(); got != "lb-1:1 lb-2:1 lb-3:1" {
			t.Fatalf("they announce %s", got)
		}
		third4 := netip.MustParseAddr("192.168.11.13")
		if diff := cmp.Diff([]netip.Addr{first4, third4}, slices.SortedFunc(maps.Keys(shown("lb-2")), netip.Addr.Compare), addr); diff != "" {
			t.Errorf("relay targets of lb-2 (-want +got):\n%s", diff)
		}
		// lb-1 stays a peer, as it does until its Node changes. It is stopped because a Lease
		// holder would count as up.
		own := slices.Index(m.announcers(), "lb-2")
		m.up["lb-1"].stop()
		advance(roles.HandoverTimeout)
		if to := m.nodes["lb-2"].relayOf(m.vips[own].Addr); to != first4 {
			t.Fatalf("lb-2 relays its group to %s, want lb-1, whose node is up", to)
		}
		m.nodes["lb-2"].setDown(first4)
		advance(2 * (handoff.ProbeInterval + evaluateInterval))
		if to := m.nodes["lb-2"].relayOf(m.vips[own].Addr); to.IsValid() {
			t.Errorf("lb-2 relays its group to %s, whose node is down", to)
		}
		if !shown("lb-2")[third4] {
			t.Errorf("lb-2 relays nothing to lb-3, which is up: %v", shown("lb-2"))
		}
	})
}
