package arppolicy

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func (failing) LinkOf(netip.Addr) (string, error)                     { return "eth0", nil }
func (f failing) Network(string) Network                              { return f }
func (failing) Ping(context.Context, netip.Addr) (replied, sent bool) { return false, false }

// startCheck submits a plan to an AddressCheck whose probes return err and no answers.
func startCheck(t *testing.T, err error, desired plan.Desired) (*AddressCheck, *atomic.Bool) {
	var released atomic.Bool
	c := NewAddressCheck(AddressCheckConfig{
		Pipeline: emptyPipeline{&released},
		Changed:  func(netstate.Key) {}, Log: slog.New(slog.DiscardHandler),
	})
	go c.Run(t.Context(), failing{err}, nil)
	c.Submit(desired)
	return c, &released
}

func TestFailingProbesHoldVIPOnlyWhileLinkIsDown(t *testing.T) {
	for err, want := range map[error]bool{errBroken: true, neighbor.ErrNotReady: false} {
		synctest.Test(t, func(t *testing.T) {
			c, released := startCheck(t, err, planWith(""))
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
		_, released := startCheck(t, neighbor.ErrStalled, planWith(""))
		statetest.Advance(time.Second)
		if !released.Load() {
			t.Error("not released after a second")
		}
	})
}

// planWith returns a plan whose only real server is excluded for the reason, or usable if that is "".
func planWith(reason string) plan.Desired {
	desired := plan.Desired{Stored: plan.Stored{Key: netstate.Key{Addr: vip}, State: netstate.New()}}
	server := netstate.DestinationKey{Service: netstate.ServiceKey{Key: desired.Key}}
	if reason == "" {
		desired.State.Destinations[server] = netstate.Destination{Weight: 1}
	} else {
		desired.Servers = map[netstate.DestinationKey]plan.Server{server: {Reason: reason}}
	}
	return desired
}

func TestNewVIPWaitsForPreparedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, released := startCheck(t, nil, planWith(v1alpha1.ReasonNotPrepared))
		statetest.Advance(time.Second)
		if released.Load() {
			t.Fatal("released without a prepared server")
		}
		if c.Undecided() {
			t.Error("the VIP is undecided, so its director would not be a candidate")
		}
		c.Submit(planWith(""))
		statetest.Advance(RoundInterval)
		if !released.Load() {
			t.Error("not released after a server was prepared")
		}
	})
}

func TestWaitForPreparedServerEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, released := startCheck(t, nil, planWith(v1alpha1.ReasonNotPrepared))
		statetest.Advance(preparationTimeout)
		if released.Load() {
			t.Fatal("released before the timeout")
		}
		c.Submit(planWith(v1alpha1.ReasonNotPrepared))
		statetest.Advance(time.Second)
		if !released.Load() {
			t.Error("not released after the timeout")
		}
	})
}

func TestOnlyPreparationIsAwaited(t *testing.T) {
	withPolicy := func(policy plan.Policy) plan.Desired {
		desired := planWith(v1alpha1.ReasonNotPrepared)
		desired.Policies = map[netstate.ServiceKey]*plan.Policy{{}: &policy}
		return desired
	}
	partly := planWith(v1alpha1.ReasonNotPrepared)
	partly.State = planWith("").State
	for name, desired := range map[string]plan.Desired{
		"no servers":          {},
		"another reason":      planWith(v1alpha1.ReasonNotAdjacent),
		"one prepared server": partly,
		"a sorry server":      withPolicy(plan.Policy{Sorry: vip}),
		"a proxied port":      withPolicy(plan.Policy{Proxied: true}),
	} {
		if awaitsPreparation(desired) {
			t.Errorf("a plan with %s waits", name)
		}
	}
}

// emptyPipeline has no VIP, and records whether it has received a plan to program.
type emptyPipeline struct{ released *atomic.Bool }

func (emptyPipeline) InUse(netstate.Key) bool      { return false }
func (p emptyPipeline) AddressFree(plan.Desired)   { p.released.Store(true) }
func (emptyPipeline) AddressOccupied(plan.Desired) {}
