package realserver_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// fakeSource is a Source that a test controls.
type fakeSource struct {
	mu       sync.Mutex
	desired  realserver.Desired
	changed  chan struct{}
	outcomes []realserver.Outcome
}

func (source *fakeSource) Desired() realserver.Desired {
	source.mu.Lock()
	defer source.mu.Unlock()
	desired := source.desired
	if !desired.Until.IsZero() && !time.Now().Before(desired.Until) {
		desired.Lingering, desired.Until = nil, time.Time{}
	}
	return desired
}

func (source *fakeSource) Changed() <-chan struct{} { return source.changed }

func (source *fakeSource) Checked(o realserver.Outcome) {
	source.mu.Lock()
	defer source.mu.Unlock()
	source.outcomes = append(source.outcomes, o)
}

// change sets the desired state and waits until the Reconciler is idle.
func (source *fakeSource) change(desired realserver.Desired) {
	source.mu.Lock()
	source.desired = desired
	source.mu.Unlock()
	source.changed <- struct{}{}
	<-time.After(time.Second)
	synctest.Wait()
}

func (source *fakeSource) last() realserver.Outcome {
	source.mu.Lock()
	defer source.mu.Unlock()
	return source.outcomes[len(source.outcomes)-1]
}

// runWithSource runs a Reconciler with a fakeSource. done is closed when Run returns.
func runWithSource(t *testing.T, host *fakeHost, desired realserver.Desired, steps func(source *fakeSource, done <-chan struct{})) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{desired: desired, changed: make(chan struct{}, 1)}
		reconciler := realserver.Reconciler{
			Host: host, Source: source, Interval: 10 * time.Second, Log: slog.New(slog.NewTextHandler(&bytes.Buffer{}, nil)),
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			reconciler.Run(ctx)
		}()
		<-time.After(time.Second)
		synctest.Wait()
		steps(source, done)
		stop()
		<-done
	})
}

// onLo returns the sorted addresses on lo.
func (h *fakeHost) onLo() []netip.Addr {
	h.mu.Lock()
	defer h.mu.Unlock()
	var vips []netip.Addr
	for _, a := range h.state.Addresses {
		if a.Link == "lo" {
			vips = append(vips, a.Addr)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips
}

func expectAddrs(t *testing.T, what string, want, got []netip.Addr) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestRunFollowsSource(t *testing.T) {
	host := newFakeHost()
	runWithSource(t, host, realserver.Desired{VIPs: addrs("192.0.2.1")}, func(source *fakeSource, done <-chan struct{}) {
		expectAddrs(t, "on lo", addrs("192.0.2.1"), host.onLo())
		source.change(realserver.Desired{VIPs: addrs("192.0.2.1", "192.0.2.2")})
		expectAddrs(t, "on lo", addrs("192.0.2.1", "192.0.2.2"), host.onLo())
		expectAddrs(t, "reported", addrs("192.0.2.1", "192.0.2.2"), source.last().VIPs)

		source.change(realserver.Desired{
			VIPs: addrs("192.0.2.2"), Lingering: addrs("192.0.2.1", "192.0.2.3"), Until: time.Now().Add(5 * time.Second),
		})
		expectAddrs(t, "on lo with two lingering VIPs, one of which was never added", addrs("192.0.2.1", "192.0.2.2"), host.onLo())
		expectAddrs(t, "reported", addrs("192.0.2.2", "192.0.2.1"), source.last().VIPs)
		<-time.After(5 * time.Second)
		synctest.Wait()
		expectAddrs(t, "on lo after the linger time", addrs("192.0.2.2"), host.onLo())

		source.change(realserver.Desired{Lingering: addrs("192.0.2.2"), Until: time.Now().Add(5 * time.Second)})
		expectAddrs(t, "on lo while the last VIP lingers", addrs("192.0.2.2"), host.onLo())
		select {
		case <-done:
			t.Error("Run returned while a VIP lingered")
		default:
		}
		<-time.After(5 * time.Second)
		synctest.Wait()
		select {
		case <-done:
		default:
			t.Error("Run did not return after the last VIP expired")
		}
	})
}

func TestHostWithOnlyConflictingVIPsIsNotModified(t *testing.T) {
	host := newFakeHost()
	host.state.Addresses = []loopback.HostAddress{on("eth0", "192.0.2.1")}
	runWithSource(t, host, realserver.Desired{VIPs: addrs("192.0.2.1")}, func(source *fakeSource, _ <-chan struct{}) {
		if len(host.calls) > 0 {
			t.Errorf("unexpected calls: %v", host.calls)
		}
		want := realserver.Outcome{
			Addresses: addrs("192.0.2.1"), Problem: "192.0.2.1 is the host's own address on eth0: a VIP may only be on lo",
		}
		if diff := cmp.Diff(want, source.last(), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Error(diff)
		}
	})
}

func TestFailedCheckIsRetriedBeforeInterval(t *testing.T) {
	host := newFakeHost()
	host.broken = "prepare"
	runWithSource(t, host, realserver.Desired{VIPs: addrs("192.0.2.1")}, func(source *fakeSource, _ <-chan struct{}) {
		if o := source.last(); o.Problem != "broken" || len(o.VIPs) > 0 {
			t.Errorf("outcome = %+v, want the error and no VIP", o)
		}
		host.mu.Lock()
		host.broken = ""
		host.mu.Unlock()
		<-time.After(2 * time.Second)
		synctest.Wait()
		if o := source.last(); o.Problem != "" || len(o.VIPs) != 1 {
			t.Errorf("outcome = %+v, want the VIP", o)
		}
	})
}

func TestReady(t *testing.T) {
	lo := func(vips ...string) (list []loopback.HostAddress) {
		for _, vip := range vips {
			list = append(list, on("lo", vip))
		}
		return list
	}
	tests := map[string]struct {
		vips  string
		state loopback.RealServerState
		want  string
	}{
		"VIPs on lo": {
			"192.0.2.1 192.0.2.2 2001:db8::1", loopback.RealServerState{Settings: configured, Addresses: lo("192.0.2.1", "2001:db8::1")}, "192.0.2.1 2001:db8::1",
		},
		"only IPv6 if the host answers ARP": {
			"192.0.2.1 2001:db8::1", loopback.RealServerState{Settings: fresh, Addresses: lo("192.0.2.1", "2001:db8::1")}, "2001:db8::1",
		},
		"only IPv6 if an interface exposes the VIPs": {
			"192.0.2.1 2001:db8::1",
			loopback.RealServerState{Settings: settings(1, 2, 3, 0, 1, 2), Addresses: lo("192.0.2.1", "2001:db8::1")},
			"2001:db8::1",
		},
		"not a VIP that is also on another interface": {
			"192.0.2.1 192.0.2.2",
			loopback.RealServerState{Settings: configured, Addresses: append(lo("192.0.2.1", "192.0.2.2"), on("eth0", "192.0.2.1"))},
			"192.0.2.2",
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			expectAddrs(t, "ready VIPs", addrs(strings.Fields(tc.want)...), realserver.Ready(addrs(strings.Fields(tc.vips)...), tc.state))
		})
	}
}
