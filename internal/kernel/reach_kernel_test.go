//go:build kernel

package kernel_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// A VIP is a local address on a director.
func TestReachOfAVIP(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4)
	got, err := l.kernel.Routes.Reach(t.Context(), netip.MustParseAddr(vip4))
	if want := (routetable.Reach{Link: netstate.DummyLink, Local: true}); err != nil || got != want && got != (routetable.Reach{Link: "lo", Local: true}) {
		t.Errorf("Reach() = %+v, %v, want %+v", got, err, want)
	}
}

// Adding a thousand VIPs must not cause a thousand lookups of every real server.
func TestWatchRoutesIgnoresVIPs(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4)
	changed, err := l.kernel.Routes.WatchRoutes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// A lone director also has the VIPs on the announcement interface.
	for _, text := range []string{"192.0.2.77", "2001:db8::77", vip4} {
		on := func(link string) netstate.AddressKey {
			return netstate.AddressKey{Link: link, Addr: netip.MustParseAddr(text)}
		}
		changes := []netstate.AddressChange{
			{Verb: netstate.Add, Entry: on(netstate.DummyLink)},
			{Verb: netstate.Add, Entry: on("eth0")},
			{Verb: netstate.Del, Entry: on("eth0")},
			{Verb: netstate.Del, Entry: on(netstate.DummyLink)},
		}
		if text == vip4 {
			changes = changes[1:3] // This VIP is already on the dummy device.
		}
		for _, change := range changes {
			if err := l.kernel.Apply(t.Context(), change); err != nil {
				t.Fatal(err)
			}
		}
	}
	select {
	case <-changed:
		t.Error("a VIP change was signaled")
	case <-time.After(300 * time.Millisecond):
	}
}
