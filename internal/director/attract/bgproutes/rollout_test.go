package bgproutes

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

func TestAwaited(t *testing.T) {
	const v4, v6 = bgp.IPv4, bgp.IPv6
	at := netip.MustParseAddr
	a, b := bgp.Peer{Name: "a", Address: at("192.0.2.1")}, bgp.Peer{Name: "b", Address: at("192.0.2.2")}
	six, gateway := bgp.Peer{Name: "six", Address: at("2001:db8::1")}, bgp.Peer{Name: "gateway"}
	twin := bgp.Peer{Name: "twin", Address: a.Address}
	// These routers are in another rack.
	far, far6 := bgp.Peer{Address: at("198.51.100.1")}, bgp.Peer{Address: at("2001:db8:1::1")}

	with := func(list ...bgp.Peer) *bgp.Settings { return &bgp.Settings{Peers: list} }
	split := with(a, b)
	split.Ranges = []bgp.Range{{Hosts: bgp.Export{Peers: []string{"b", "b-of-another-rack"}}}}
	session := func(p bgp.Peer, f bgp.Families) PeerStatus {
		return PeerStatus{Name: p.Name, Address: p.Address, Session: bgp.Session{Established: f != 0, Families: f}}
	}
	has := func(list ...PeerStatus) Status { return Status{Enabled: true, Started: true, Peers: list} }
	to := func(p bgp.Peer, f bgp.Families) peers.Router { return peers.Router{Address: p.Address, Families: f} }
	live := func(routers ...peers.Router) peers.Peer { return peers.Peer{Live: true, Routers: routers} }
	pool := func(list ...peers.Peer) peers.Set { return peers.Set{List: list, Known: true, Reported: true} }
	routed, onlyA := pool(live(to(a, v4), to(b, v4), to(six, v6))), has(session(a, v4), session(b, 0))

	for name, tc := range map[string]struct {
		settings *bgp.Settings
		own      Status
		others   peers.Set
		want     []string
	}{
		"no BGP":                    {nil, Status{}, peers.Set{}, nil},
		"no peer selects the node":  {with(), has(), routed, nil},
		"the leader is remote":      {with(a), Status{Enabled: true, RemoteLeader: "lb-2"}, routed, nil},
		"the speaker has not begun": {with(a), Status{}, routed, []string{"a"}},
		"not readmitted":            {with(a), has(session(a, 0)), routed, []string{"a"}},
		"readmitted":                {with(a), has(session(a, v4)), routed, nil},
		"a dead router":             {with(a), has(session(a, 0)), pool(live(to(a, 0))), nil},
		"a lone director":           {with(a), has(session(a, 0)), pool(), nil},
		"a first installation":      {with(a), has(session(a, 0)), pool(peers.Peer{}), nil},
		"a stale status":            {with(a), has(session(a, 0)), pool(peers.Peer{Routers: []peers.Router{to(a, v4)}}), nil},
		"one of two is admitted":    {with(a), has(session(a, 0)), pool(live(to(a, v4)), live(to(a, 0))), []string{"a"}},

		"unknown directors":                 {with(a), has(session(a, 0)), peers.Set{}, []string{"a"}},
		"unknown directors, with a session": {with(a), has(session(a, v4)), peers.Set{}, nil},
		"directors from the checkpoint":     {with(a), has(session(a, 0)), peers.Set{Known: true, List: []peers.Peer{live()}}, []string{"a"}},
		"alone in the checkpoint":           {with(a), has(session(a, 0)), peers.Set{Known: true}, nil},

		"the second router is slow": {with(a, b), onlyA, routed, []string{"b"}},
		"the second router is dead": {with(a, b), onlyA, pool(live(to(a, v4), to(b, 0))), nil},
		"the IPv6 session is slow":  {with(a, six), has(session(a, v4), session(six, 0)), routed, []string{"six"}},
		"a family is not available": {with(a), has(session(a, v4)), pool(live(to(a, v4|v6))), nil},
		"two peers with an address": {with(a, twin), has(session(a, v4), session(twin, 0)), routed, nil},

		"its own router is slow":       {with(a), has(session(a, 0)), pool(live(to(far, v4))), []string{"a"}},
		"its rack's router is dead":    {with(a), has(session(a, 0)), pool(live(to(far, v4)), live(to(a, 0))), nil},
		"one of its own two is down":   {with(a, b), onlyA, pool(live(to(far, v4))), nil},
		"a range needs the other one":  {split, onlyA, pool(live(to(far, v4))), []string{"b"}},
		"its own IPv6 router is slow":  {with(a, six), has(session(a, v4), session(six, 0)), pool(live(to(far6, v6))), []string{"six"}},
		"no director advertises IPv6":  {with(a, six), has(session(a, v4), session(six, 0)), pool(live(to(far, v4))), nil},
		"its default gateway is dead":  {with(gateway), has(PeerStatus{Name: "gateway", Address: a.Address}), pool(live(to(a, 0), to(b, v4))), nil},
		"it lacks the default gateway": {with(gateway), has(session(gateway, 0)), pool(live(to(a, v4))), []string{"gateway"}},
	} {
		if diff := cmp.Diff(tc.want, Awaited(tc.settings, &tc.own, tc.others)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
