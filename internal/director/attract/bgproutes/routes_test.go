package bgproutes

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestOnlyAFitDirectorAttractsSpreadTraffic(t *testing.T) {
	previous := uint32(0)
	for i, candidacy := range []election.Candidacy{
		{Candidate: true}, {Candidate: true, Excluded: true}, {Candidate: true, Cordoned: true}, {Candidate: true, Cold: true}, {Candidate: true, Impaired: true}, {},
	} {
		view := &state.View{Candidacy: candidacy, Pool: state.Pool{BGP: &bgp.Settings{}}}
		got := attributesOf(class{family: bgp.IPv4, group: spread}, view, site{}, penaltyOf(view, false))
		if got.Metric <= previous || got.Metric >= spreadMetric(penaltyOf(view, true)) || (len(got.Communities) == 0) != (i == 0) {
			t.Errorf("%+v has the attributes %+v, want a metric above %d and below that of a stopping director", candidacy, got, previous)
		}
		previous = got.Metric
	}
}

func TestOtherTrafficFollowsTheElection(t *testing.T) {
	leader := func(epoch int64) *state.Group {
		return &state.Group{Role: state.Role{Leader: true}, Decision: election.Decision{Epoch: epoch}}
	}
	successor, dead := singleMetric(cold, leader(8), "a"), singleMetric(fit, leader(7), "b")
	first, second, last := singleMetric(fit, &state.Group{}, "c"), singleMetric(fit, &state.Group{}, "d"), singleMetric(cordoned, &state.Group{}, "e")
	if successor >= dead || dead >= min(first, second) || first == second || max(first, second) >= last {
		t.Errorf("successor %d, dead leader %d, standbys %d and %d, cordoned %d: want distinct, rising metrics", successor, dead, first, second, last)
	}
}

func TestUnusablePeersAreIdle(t *testing.T) {
	router, own := netip.MustParseAddr("192.0.2.1"), []netip.Prefix{netip.MustParsePrefix("192.0.2.9/24")}
	here := site{own: own, all: own, sourceTo: netip.Addr.Next, passwords: map[string][]byte{"long": make([]byte, maxPassword+1)}}
	for want, peer := range map[string]bgp.Peer{
		"no default gateway": {},
		"same address":       {Address: router},
		"no key missing":     {Address: router.Next(), PasswordKey: "missing"},
		"1 to 80 bytes":      {Address: router.Next(), PasswordKey: "long"},
		"sourceNetwork":      {Address: router.Next(), SourceNetwork: netip.MustParsePrefix("10.0.0.0/8")},
	} {
		if neighbors, got := here.resolve([]bgp.Peer{{Address: router}, peer}); len(neighbors) != 1 || !got[1].Idle || !strings.Contains(got[1].LastError, want) {
			t.Errorf("got %+v, want the second peer to be idle with %q", got, want)
		}
	}
}

// rib is a Speaker that keeps the metric of each route.
type rib struct {
	Speaker
	metrics map[netip.Prefix]uint32
	writes  int
	err     error
}

func (r *rib) Advertise(a bgp.Attributes, vips []netip.Prefix) error {
	for _, vip := range vips {
		r.writes++
		if r.err != nil {
			return r.err
		}
		r.metrics[vip] = a.Metric
		if a.Metric == 0 {
			delete(r.metrics, vip)
		}
	}
	return nil
}

func (r *rib) Withdraw(vips []netip.Prefix) error { return r.Advertise(bgp.Attributes{}, vips) }

func TestTableSendsExactlyTheChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		routes, to, groups, metrics := newTable(), &rib{metrics: map[netip.Prefix]uint32{}}, map[netip.Prefix]int{}, [3]uint32{1, 1, 1}
		attributes := func(c class) bgp.Attributes {
			if metrics[c.group] == 0 {
				return bgp.Attributes{}
			}
			return bgp.Attributes{NextHop: netip.MustParseAddr("192.0.2.9"), Metric: metrics[c.group]}
		}
		for range 30 {
			vip := netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, rapid.ByteMax(5).Draw(t, "vip")}), 32)
			group := rapid.IntRange(0, 2).Draw(t, "group")
			limit, behind := 1, to.err != nil
			switch rapid.IntRange(0, 2).Draw(t, "change") {
			case 0:
				routes.set(vip, class{family: bgp.IPv4, group: group})
				groups[vip] = group
			case 1:
				routes.remove(vip)
				delete(groups, vip)
			default:
				metrics[group], limit = rapid.Uint32Max(2).Draw(t, "metric"), len(groups)
			}
			to.writes, to.err = 0, rapid.SampledFrom([]error{nil, nil, errors.ErrUnsupported}).Draw(t, "error")
			if routes.flush(to, attributes) != nil {
				continue
			}
			want := map[netip.Prefix]uint32{}
			for vip, group := range groups {
				if metrics[group] != 0 {
					want[vip] = metrics[group]
				}
			}
			if diff := cmp.Diff(want, to.metrics); diff != "" || !behind && to.writes > limit {
				t.Fatalf("%d writes, want at most %d; routes (-want +got):\n%s", to.writes, limit, diff)
			}
		}
	})
}

func TestNextHopsAreOnTheRoutersNetwork(t *testing.T) {
	lower, lan, other := netip.MustParsePrefix("10.9.9.9/24"), netip.MustParsePrefix("192.0.2.9/24"), netip.MustParsePrefix("198.51.100.9/24")
	here := site{
		link: "eth0", asn: 1, own: []netip.Prefix{lower, lan}, all: []netip.Prefix{lower, lan, other}, sourceTo: netip.Addr.Prev,
		networks: netstate.Networks{{Link: "eth0", Address: lan}, {Link: "eth1", Address: other}},
	}
	for _, want := range []netip.Addr{lan.Addr(), other.Addr()} {
		if got, _ := here.neighbor(bgp.Peer{Address: want.Next(), ASN: 2}); got.NextHop4 != want || got.Source != want {
			t.Errorf("got %+v, want the next hop and source %s", got, want)
		}
	}
}
