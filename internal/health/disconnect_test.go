package health

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// fakeNotifier is a DisconnectNotifier. Like an HTTP transport, it closes the connection of an attempt that times out.
type fakeNotifier struct {
	*fakeChecker
	notify    func(netip.AddrPort)
	closesAll bool
}

func (n *fakeNotifier) OnDisconnect(notify func(netip.AddrPort)) { n.notify = notify }

func (n *fakeNotifier) Check(ctx context.Context, target Target) (Feedback, error) {
	feedback, err := n.fakeChecker.Check(ctx, target)
	if n.closesAll || ctx.Err() != nil {
		n.notify(netip.AddrPortFrom(target.Addr, target.Port))
	}
	return feedback, err
}

func TestAnEndedConnectionHurriesTheCheckOfAnAPIServer(t *testing.T) {
	probe := Probe{
		Target{Type: APIServer, Addr: target(1).Addr, Port: 6443},
		Schedule{Interval: time.Second, Timeout: 50 * time.Millisecond, RetryInterval: 200 * time.Millisecond, FailureThreshold: 2, SuccessThreshold: 1},
	}
	server := netip.AddrPortFrom(probe.Target.Addr, probe.Target.Port)
	for name, tc := range map[string]struct {
		// event happens 500 ms after the first attempt.
		event      func(*fakeNotifier, *Scheduler)
		closesAll  bool
		wantMillis []int64
		want       Status
	}{
		"a killed server": {
			event:      func(n *fakeNotifier, _ *Scheduler) { n.set(probe.Target, errRefused); n.notify(server) },
			wantMillis: []int64{0, 500, 500, 1500}, want: Down,
		},
		"a server that closes an idle connection": {
			event:      func(n *fakeNotifier, _ *Scheduler) { n.notify(server) },
			wantMillis: []int64{0, 500, 500, 1500}, want: Up,
		},
		"a server that closes every connection": {
			event: func(*fakeNotifier, *Scheduler) {}, closesAll: true,
			wantMillis: []int64{0, 1000, 1000, 1000}, want: Up,
		},
		"a timeout keeps its retry interval": {
			event:      func(n *fakeNotifier, _ *Scheduler) { n.slow(time.Hour) },
			wantMillis: []int64{0, 1000, 1200}, want: Down,
		},
		"events of another port and of the node": {
			event: func(n *fakeNotifier, s *Scheduler) {
				n.notify(netip.AddrPortFrom(server.Addr(), 443))
				s.RecheckNode(server.Addr())
			},
			wantMillis: []int64{0, 1000}, want: Up,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			notifier, begin := &fakeNotifier{fakeChecker: newFakeChecker(), closesAll: tc.closesAll}, time.Now()
			s := NewScheduler(Options{Checkers: Checkers{APIServer: notifier}, Jitter: noJitter})
			defer s.Close()
			s.SetFor("a", []Probe{probe})
			time.Sleep(500 * time.Millisecond)
			tc.event(notifier, s)
			time.Sleep(1100 * time.Millisecond)
			var got []int64
			for _, start := range notifier.startsOf(probe.Target) {
				got = append(got, start.Sub(begin).Milliseconds())
			}
			if diff := cmp.Diff(tc.wantMillis, got); diff != "" {
				t.Errorf("%s: starts (-want +got):\n%s", name, diff)
			}
			if status := s.Report(probe).Status; status != tc.want {
				t.Errorf("%s: the server is %s, want %s", name, status, tc.want)
			}
		})
	}
}
