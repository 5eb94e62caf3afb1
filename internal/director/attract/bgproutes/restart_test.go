package bgproutes

import (
	"errors"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// startingStore manages the VIPs first and second, whether or not they are announceable.
type startingStore struct {
	fakeStore
	outcome programmer.Outcome
}

func (startingStore) Managed() []netstate.Key { return []netstate.Key{first, second} }

func (s startingStore) Outcome(netstate.Key) (programmer.Outcome, bool) { return s.outcome, true }

func TestAwaitsVIPs(t *testing.T) {
	all, some, now := fakeStore{first: {}, second: {}}, fakeStore{first: {}}, time.Now()
	for name, tc := range map[string]struct {
		store          fakeStore
		outcome        programmer.Outcome
		restartedAt    time.Time
		unplanned, off bool
		want           bool
	}{
		"all VIPs are adopted":        {store: all, restartedAt: now},
		"the plans are unknown":       {store: all, restartedAt: now, unplanned: true, want: true},
		"a VIP is not examined":       {store: some, restartedAt: now, want: true},
		"a VIP waits for the node":    {store: some, restartedAt: now, outcome: programmer.Outcome{Err: state.ErrPending}, want: true},
		"the kernel refuses a VIP":    {store: some, restartedAt: now, outcome: programmer.Outcome{Err: errors.New("refused")}},
		"a VIP has no service":        {store: some, restartedAt: now, outcome: programmer.Outcome{Programmed: true}},
		"the timeout has expired":     {store: some, restartedAt: now.Add(-adoptionTimeout)},
		"the kernel was empty":        {store: some},
		"no peer restarts gracefully": {store: some, restartedAt: now, off: true},
	} {
		settings := &bgp.Settings{Peers: []bgp.Peer{{}, {RestartTime: time.Minute}}}
		if tc.off {
			settings.Peers = settings.Peers[:1]
		}
		cfg := Config{Store: startingStore{tc.store, tc.outcome}, Planned: func() bool { return !tc.unplanned }}
		if got := (&Advertiser{cfg: cfg, restartedAt: tc.restartedAt}).awaitsVIPs(settings); got != tc.want {
			t.Errorf("%s: awaitsVIPs = %t, want %t", name, got, tc.want)
		}
	}
}
