package l2

import (
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func (failing) LinkOf(netip.Addr) (string, error) { return "eth0", nil }
func (f failing) Network(string) Network          { return f }

// startCheck submits one VIP to an AddressCheck whose probes fail with err.
func startCheck(t *testing.T, err error) (*AddressCheck, *atomic.Bool) {
	var released atomic.Bool
	c := NewAddressCheck(AddressCheckConfig{
		Exempt: func(netstate.Key) bool { return false }, Release: func(plan.Desired) { released.Store(true) },
		Changed: func(netstate.Key) {}, Log: slog.New(slog.DiscardHandler),
	})
	go c.Run(t.Context(), failing{err}, nil)
	c.Submit(plan.Desired{Key: netstate.Key{Addr: vip}})
	return c, &released
}

func TestFailingProbesHoldVIPOnlyWhileLinkIsDown(t *testing.T) {
	for err, want := range map[error]bool{errBroken: true, neighbor.ErrNotReady: false} {
		synctest.Test(t, func(t *testing.T) {
			c, released := startCheck(t, err)
			statetest.Advance(probeFailureTimeout / 2)
			if released.Load() || !c.Undecided() {
				t.Errorf("%v: released too early", err)
			}
			statetest.Advance(probeFailureTimeout)
			if released.Load() != want {
				t.Errorf("%v: released %t, want %t", err, released.Load(), want)
			}
		})
	}
}

// A busy director reads answers late, which must not delay new VIPs further.
func TestStalledProbeCountsAsSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, released := startCheck(t, neighbor.ErrStalled)
		statetest.Advance(time.Second)
		if !released.Load() {
			t.Error("not released after a second")
		}
	})
}
