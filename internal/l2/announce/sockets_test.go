package announce

import (
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

func TestSocketsFollowInterface(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		b.advance(time.Second)
		want := []netip.Addr{ethernet.SolicitedNode(vip6), ethernet.SolicitedNode(vip6b)}
		if diff := cmp.Diff(want, b.net.groups(3), compareAddrs); diff != "" {
			t.Errorf("groups of a standby (-want +got):\n%s", diff)
		}

		if err := b.LinkChanged(LinkState{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if b.net.open(ethernet.IPv4) != nil || b.net.open(ethernet.IPv6) != nil || len(b.net.groups(3)) != 0 {
			t.Error("sockets of a removed interface are still open")
		}
		back := upLink
		back.Index = 7
		if err := b.LinkChanged(back); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		p := b.net.open(ethernet.IPv4)
		if p == nil || p.index != 7 {
			t.Fatalf("the socket of the new interface is %+v", p)
		}
		b.expectFrames("on the new interface", ethernet.Gratuitous(ownMAC, vip4), p.take())
		if diff := cmp.Diff(want, b.net.groups(7), compareAddrs); diff != "" {
			t.Errorf("groups on the new interface (-want +got):\n%s", diff)
		}

		b.SetVIPs([]netip.Addr{vip4})
		synctest.Wait()
		if b.net.open(ethernet.IPv6) != nil || len(b.net.groups(7)) != 0 {
			t.Error("the IPv6 socket is open without an IPv6 VIP")
		}
		if err := b.stop(); err != nil || b.net.open(ethernet.IPv4) != nil {
			t.Errorf("stopped with %v, socket %v", err, b.net.open(ethernet.IPv4))
		}
		if err := b.Run(t.Context()); err == nil {
			t.Error("a second Run succeeded")
		}
		if len(b.reports) > 0 {
			t.Errorf("reported %v", b.reports)
		}
	})
}

func TestFailedSocketsAreReopened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		b.advance(5 * time.Second)
		cause := errors.New("no more buffers")
		b.net.open(ethernet.IPv4).fail(cause)
		b.net.setError(cause)
		b.advance(3500 * time.Millisecond)
		if b.net.open(ethernet.IPv4) != nil {
			t.Error("the failed socket is still open")
		}
		if len(b.reports) != 4 || !errors.Is(errors.Join(b.reports...), cause) {
			t.Errorf("reported %v, want once a second", b.reports)
		}
		b.net.setError(nil)
		b.advance(time.Second)
		p := b.net.open(ethernet.IPv4)
		if p == nil {
			t.Fatal("the socket was not reopened")
		}
		if got := p.take(); len(got) < 2 {
			t.Errorf("sent %x on the new socket, want an announcement", got)
		}
	})
}

func TestSendErrorsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		p := b.net.open(ethernet.IPv4)
		p.mu.Lock()
		p.sendErr = errors.New("network is down")
		p.mu.Unlock()
		b.SetActive([]netip.Addr{vip4})
		b.advance(200 * time.Millisecond)
		if got := b.Stats(); got.SendErrors != 3 || got.Announced != 0 {
			t.Errorf("stats %+v, want 3 send errors", got)
		}
	})
}

func TestMembershipsSpreadOverSockets(t *testing.T) {
	groups := func(count int) map[netip.Addr]struct{} {
		set := map[netip.Addr]struct{}{}
		for addr := ethernet.SolicitedNode(vip6); len(set) < count; addr = addr.Next() {
			set[addr] = struct{}{}
		}
		return set
	}
	tests := map[string]struct {
		capacity, groups, wantSockets int
	}{
		"none":                         {0, 0, 0},
		"one socket":                   {0, 200, 1},
		"one more group":               {0, 201, 2},
		"many":                         {0, 1000, 5},
		"low kernel limit":             {50, 200, 4},
		"kernel limit just below ours": {199, 398, 2},
		"kernel limit equal to ours":   {200, 400, 2},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			net := &fakeNetwork{capacity: tc.capacity}
			m := newMemberships(func() (ethernet.Member, error) { return net.Member(3) })
			if err := m.set(groups(tc.groups)); err != nil {
				t.Fatal(err)
			}
			if got := len(net.groups(3)); got != tc.groups || len(net.members) != tc.wantSockets {
				t.Errorf("%d groups on %d sockets, want %d on %d", got, len(net.members), tc.groups, tc.wantSockets)
			}
			for _, count := range []int{tc.groups / 2, tc.groups, tc.groups} {
				if err := m.set(groups(count)); err != nil {
					t.Fatal(err)
				}
				if got := len(net.groups(3)); got != count || len(net.members) != tc.wantSockets {
					t.Errorf("%d groups on %d sockets, want %d on %d", got, len(net.members), count, tc.wantSockets)
				}
			}
			if err := m.close(); err != nil || len(net.groups(3)) != 0 {
				t.Errorf("closed with %v, %d groups left", err, len(net.groups(3)))
			}
		})
	}
}

func TestFailedJoinIsRetried(t *testing.T) {
	cause := errors.New("no such device")
	net := &fakeNetwork{err: cause}
	m := newMemberships(func() (ethernet.Member, error) { return net.Member(3) })
	want := map[netip.Addr]struct{}{ethernet.SolicitedNode(vip6): {}}
	if err := m.set(want); !errors.Is(err, cause) {
		t.Errorf("got %v, want %v", err, cause)
	}
	net.setError(nil)
	if err := m.set(want); err != nil || len(net.groups(3)) != 1 {
		t.Errorf("got %v and %d groups, want one", err, len(net.groups(3)))
	}
}

// portRecorder is a portUser that discards frames.
type portRecorder struct{ attached atomic.Int64 }

func (r *portRecorder) setPort(_ ethernet.Family, port ethernet.Port) {
	if port == nil {
		r.attached.Add(-1)
	} else {
		r.attached.Add(1)
	}
}

func (*portRecorder) receive(_ ethernet.Family, port ethernet.Port, buf []byte) (bool, error) {
	_, ok, err := port.Receive(buf)
	return ok, err
}

func TestSocketManagerBacksOffAfterReadError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, user, wake := &fakeNetwork{}, &portRecorder{}, wakeup.NewSignal()
		m := newSocketManager(network, user, wake)
		spec := &socketSpec{index: 3, families: map[ethernet.Family]bool{ethernet.IPv4: true}}
		check := func(step string, err, wantErr error, wantPorts int64) {
			t.Helper()
			if got := user.attached.Load(); !errors.Is(err, wantErr) || got != wantPorts {
				t.Errorf("%s: error %v and %d sockets, want %v and %d", step, err, got, wantErr, wantPorts)
			}
		}
		check("first sync", m.sync(spec, epoch), nil, 1)
		cause := errors.New("no buffer space")
		network.open(ethernet.IPv4).fail(cause)
		<-wake
		check("after the read error", m.sync(nil, epoch), cause, 0)
		check("new spec during the backoff", m.sync(spec, epoch.Add(retryInterval/2)), nil, 0)
		check("after the backoff", m.sync(nil, epoch.Add(retryInterval)), nil, 1)
		check("close", m.close(), nil, 0)
	})
}
