package topology

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestRivals(t *testing.T) {
	node := func(addr string, readySince time.Time) Node {
		addrs := []netip.Addr{netip.MustParseAddr(addr)}
		return Node{Addresses: addrs, Internal: addrs, ReadySince: readySince}
	}
	early, late, notReady := time.Unix(1, 0), time.Unix(2, 0), time.Time{}
	topology := Topology{
		VIP:     netip.MustParseAddr("10.0.0.200"),
		Primary: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("26.0.0.0/24")},
	}
	for name, tc := range map[string]struct {
		own, other Node
		advice     string
	}{
		"different addresses":       {node("10.0.0.1", early), node("10.0.0.2", late), ""},
		"the successor":             {node("10.0.0.1", early), node("10.0.0.1", notReady), ""},
		"a quick successor":         {node("10.0.0.1", late), node("10.0.0.1", early), ""},
		"replaced, but still Ready": {node("10.0.0.1", early), node("10.0.0.1", late), "delete that Node if it was replaced"},
		"replaced behind a router":  {node("10.9.0.1", notReady), node("10.9.0.1", late), "delete that Node if it was replaced"},
		"one delivery address":      {node("10.0.0.1", late), node("26.0.0.1", early), "renumber one node"},
	} {
		problem := topology.Rivals(map[string]Node{"own": tc.own, "other": tc.other}).Problem("own", topology.RouteTo(tc.own))
		if _, advice, _ := strings.Cut(problem, "; "); advice != tc.advice {
			t.Errorf("%s: the problem is %q, want the advice %q", name, problem, tc.advice)
		}
	}
}
