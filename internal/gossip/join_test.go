package gossip

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// Director lb-1 learns of its peers from the API server.
func TestMissingPeersAreContacted(t *testing.T) {
	port := peerAddr.Port()
	g, err := New(Config{
		Node: "lb-1", Instance: "x", Bind: netip.MustParseAddr("192.0.2.1"), Port: port, Keys: keyList("a"), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(when string, want ...string) {
		t.Helper()
		if got := slices.Sorted(maps.Keys(g.missing())); !slices.Equal(got, want) {
			t.Errorf("%s: missing() = %v, want %v", when, got, want)
		}
	}
	third := netip.MustParseAddr("192.0.2.3")
	g.SetPeers([]Peer{
		{"lb-2", peerAddr.Addr()},
		{"lb-3", third},
		{"itself-by-another-name", g.cfg.Bind},
		{"without-an-address", netip.Addr{}},
		{"of-the-other-family", netip.MustParseAddr("2001:db8::4")},
	})
	expect("at first", "lb-2", "lb-3")
	g.updateMember("lb-2", func(b *memberTable, _ time.Time) { b.markJoined("lb-2", peerAddr) })
	expect("after lb-2 joined", "lb-3")
	g.updateMember("lb-3", func(b *memberTable, _ time.Time) {
		b.markJoined("lb-3", netip.AddrPortFrom(netip.MustParseAddr("192.0.2.33"), port))
	})
	expect("after lb-3 joined from an outdated address", "lb-3")
	g.updateMember("lb-2", func(b *memberTable, now time.Time) { b.markDown("lb-2", now) })
	expect("after lb-2 failed", "lb-2", "lb-3")
}
