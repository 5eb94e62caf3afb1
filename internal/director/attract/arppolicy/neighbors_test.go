package arppolicy

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

// contested is a link on which another host may answer for all VIPs. It counts their announcements.
type contested struct {
	Announcer

	mu       sync.Mutex
	answers  bool
	err      error
	repeated int
}

func (c *contested) Probe(_ context.Context, vips []netip.Addr) (neighbor.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := neighbor.Result{Answers: map[netip.Addr][]ethernet.MAC{}}
	if c.answers {
		for _, vip := range vips {
			found.Answers[vip] = []ethernet.MAC{otherMAC}
		}
	}
	return found, c.err
}

func (c *contested) Repeat(vips ...netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.repeated += len(vips)
}

// round waits for the next probe, and returns how many VIPs were announced after it.
func (c *contested) round(answers bool, err error) int {
	c.mu.Lock()
	c.answers = answers
	c.err = err
	c.repeated = 0
	c.mu.Unlock()
	statetest.Advance(reclaimInterval)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.repeated
}

func TestVIPsAreReclaimedAfterEachConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const vips = neighbor.MaxTargets + 1
		m := newMonitor(&peers.Set{})
		for group := range 2 {
			m.env.SetGroup(group, state.Group{Role: state.Role{Leader: true, Since: time.Now()}})
		}
		link := &contested{}
		go m.correctNeighbors(t.Context(), link, link)
		for _, step := range []struct {
			name            string
			claims, answers bool
			err             error
			want            int
		}{
			{name: "another host answers", claims: true, answers: true},
			{name: "the probe fails", err: neighbor.ErrNotReady},
			{name: "the host has left", want: vips},
			{name: "nothing happens"},
			{name: "it comes and goes between two probes", claims: true, want: vips},
			{name: "it answers a busy director", claims: true, answers: true, err: neighbor.ErrStalled},
			{name: "it has left a busy director", err: neighbor.ErrStalled, want: vips},
		} {
			for i := 0; step.claims && i < vips; i++ {
				m.recordConflict(announce.Claim{VIP: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), MAC: otherMAC, When: time.Now()}, peers.Peer{})
			}
			if got := link.round(step.answers, step.err); got != step.want {
				t.Errorf("%s: %d VIPs were announced, want %d", step.name, got, step.want)
			}
		}
	})
}
