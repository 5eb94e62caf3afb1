package passive

import (
	"errors"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

var (
	errNoVIP = errors.New("no answer for the VIP")
	lacksVIP = behavior{failsClients: true, probeVIP: errNoVIP}
	// guarded has a firewall that admits only clients on the VIP.
	guarded = behavior{probeVIP: errNoVIP}
)

func (f *farm) wantEjections(want uint64) {
	f.t.Helper()
	if got := f.total.Load(); got != want {
		f.t.Errorf("%d ejections, want %d", got, want)
	}
}

func TestHostThatLosesTheVIPIsEjectedUntilItHasIt(t *testing.T) {
	withHosts(t, make([]behavior, 2), func(f *farm) {
		f.set(lacksVIP, 0)
		f.after(300*time.Millisecond, 0)
		if got := f.Ejected(f.vipKey())[f.service[0].Key].Cause; got != errNoVIP.Error() {
			f.t.Errorf("the cause is %q, want %q", got, errNoVIP)
		}
		f.after(15*time.Minute, 0)
		f.wantEjections(1)
		f.set(behavior{}, 0)
		f.after(1100 * time.Millisecond)
	})
}

func TestHostThatNeverHadTheVIPGetsRareTrials(t *testing.T) {
	withHosts(t, []behavior{lacksVIP, {}}, func(f *farm) {
		f.after(0, 0)
		// Trials follow after 0.5, 1, 2, 4, 8 and 10 minutes.
		f.after(30*time.Minute, 0)
		f.wantEjections(7)
		f.set(behavior{}, 0)
		f.after(1100 * time.Millisecond)
	})
}

func TestProbesOfTheVIPEjectNoHealthyHost(t *testing.T) {
	for name, tc := range map[string]struct{ before, after [2]behavior }{
		"all firewalls admit only clients": {[2]behavior{guarded, guarded}, [2]behavior{lacksVIP, guarded}},
		"one firewall admits only clients": {[2]behavior{guarded}, [2]behavior{lacksVIP}},
		"all firewalls are new":            {after: [2]behavior{lacksVIP, guarded}},
		"only the probe fails":             {after: [2]behavior{guarded}},
		"the probe cannot be sent":         {after: [2]behavior{{failsClients: true, probeVIP: health.ErrInconclusive}}},
	} {
		t.Run(name, func(t *testing.T) {
			withHosts(t, tc.before[:], func(f *farm) {
				f.set(tc.after[0], 0)
				f.set(tc.after[1], 1)
				time.Sleep(2 * time.Minute)
				f.wantEjections(0)
			})
		})
	}
}

func TestOnlyHostsAreProbedThroughTheVIP(t *testing.T) {
	withFarm(t, make([]behavior, 2), func(f *farm) {
		f.set(lacksVIP, 0)
		f.after(time.Minute)
	})
}

func TestEitherProbeDetectsADeadHost(t *testing.T) {
	for name, healthy := range map[string]behavior{
		"only clients reach the VIP": guarded,
		"it listens only on the VIP": {probe: dead.probe},
	} {
		t.Run(name, func(t *testing.T) {
			withHosts(t, []behavior{healthy, healthy}, func(f *farm) {
				f.set(behavior{failsClients: true, probe: dead.probe, probeVIP: errNoVIP}, 0)
				f.after(300*time.Millisecond, 0)
				f.after(10*time.Minute, 0)
				f.wantEjections(1)
				f.set(healthy, 0)
				f.after(1100 * time.Millisecond)
			})
		})
	}
}

func TestHostWithANewFirewallReturns(t *testing.T) {
	t.Run("a late handshake", func(t *testing.T) {
		withHosts(t, make([]behavior, 2), func(f *farm) {
			f.set(lacksVIP, 0)
			f.after(time.Second, 0)
			f.set(guarded, 0)
			f.after(2100 * time.Millisecond)
		})
	})
	t.Run("the other hosts follow", func(t *testing.T) {
		withHosts(t, make([]behavior, 2), func(f *farm) {
			f.set(lacksVIP, 0)
			f.after(time.Minute, 0)
			f.set(guarded, 1)
			f.after(verifyInterval + 10*time.Second)
		})
	})
}
