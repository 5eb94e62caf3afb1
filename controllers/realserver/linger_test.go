package realserver

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

func TestRemovedServiceLingersWithItsTunnel(t *testing.T) {
	vip := netip.MustParseAddr("192.0.2.1")
	with, without := nodeplan.New(), nodeplan.New()
	with.Services[netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Port: 80}], with.Tunneled[vip] = netstate.Backends{}, struct{}{}
	var tracker lingerTracker
	applied, start := without, time.Now()
	for _, step := range []struct {
		at, wantWait time.Duration
		next         nodeplan.Plan
		want         int
	}{
		{0, 0, with, 1},
		{time.Hour, maxDirectorLag, without, 1},
		{time.Hour + maxDirectorLag - time.Second, time.Second, without, 1},
		{time.Hour + maxDirectorLag, 0, without, 0},
	} {
		hop, tunneled, wait := tracker.update(applied, step.next, start.Add(step.at))
		if applied = step.next; len(hop.Delivered) != step.want || len(tunneled) != step.want || wait != step.wantWait {
			t.Errorf("at %v: update() = %v, %v, %v, want %d services and a wait of %v", step.at, hop.Delivered, tunneled, wait, step.want, step.wantWait)
		}
	}
}
