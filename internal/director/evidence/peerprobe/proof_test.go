package peerprobe

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

func TestSilenceOutweighsARP(t *testing.T) {
	// Each letter is something that answers: p the peer's ICMP, t its TCP, and g the gateway's ICMP.
	for name, tc := range map[string]struct {
		before, after  string
		heard, proxied bool
		references     int
	}{
		"dead":                             {before: "ptg", after: "g", proxied: true, references: 1},
		"dead, and it never answered ICMP": {before: "tg", after: "g", proxied: true, references: 1},
		"dead, without a witness":          {before: "pt", proxied: true},
		"it never answered":                {before: "g", after: "g", references: 1},
		"a new firewall for gossip":        {before: "ptg", after: "pg", references: 1},
		"a new firewall for ICMP":          {before: "ptg", after: "tg", references: 1},
		"a new firewall on this node":      {before: "ptg", references: 1},
		"another director hears it":        {before: "ptg", after: "g", heard: true, references: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture()
			f.delay = 100 * time.Millisecond
			f.answers = answers{gateway: {otherMAC}, addrOf2: {macOf2}}
			var answering atomic.Value
			has := func(letter string) bool { return strings.Contains(answering.Load().(string), letter) }
			f.cfg.Ping = func(context.Context, int, []netip.Addr) map[netip.Addr]bool {
				time.Sleep(90 * time.Millisecond)
				return map[netip.Addr]bool{addrOf2: has("p"), gateway: has("g")}
			}
			f.connects = func(context.Context, netip.AddrPort, string) error {
				if has("t") {
					return syscall.ECONNREFUSED
				}
				return context.Canceled
			}
			answering.Store(tc.before)
			f.probeReferences(t.Context(), f)
			answering.Store(tc.after)
			if tc.heard {
				f.env.Peers().Gossip.Members[0].Liveness.State = liveness.Silent
			}
			results, err := f.probe(t.Context(), f, "lb-2")
			if got := results[0]; err != nil || got.Proxied != tc.proxied || got.NodeReplied == tc.proxied || got.HostsProbed != tc.references {
				t.Errorf("%s: probe() = %+v, %v", name, got, err)
			}
		})
	}
}
