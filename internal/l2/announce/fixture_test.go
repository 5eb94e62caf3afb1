package announce

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

var upLink = LinkState{Index: 3, MAC: ownMAC, Up: true}

// fixture is an Announcer on a fake network, inside a synctest bubble.
type fixture struct {
	*Announcer
	t       *testing.T
	net     *fakeNetwork
	fence   *Fence
	reports []error
	stop    func() error
	// stalled is added to the fence's clock to simulate a paused process.
	stalled atomic.Int64
}

// startFixture runs an Announcer until the test ends. It holds four VIPs, its link is up and its
// fence is fresh.
func startFixture(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	start := time.Now()
	b := &fixture{t: t, net: &fakeNetwork{}}
	b.fence = NewFence(func() time.Duration { return time.Since(start) + time.Duration(b.stalled.Load()) })
	cfg := Config{Interface: "eth0", Fence: b.fence, Report: func(err error) { b.reports = append(b.reports, err) }}
	if change != nil {
		change(&cfg)
	}
	a, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	a.network = b.net
	b.Announcer = a
	a.SetVIPs([]netip.Addr{vip4, vip4b, vip6, vip6b})
	if err := a.LinkChanged(upLink); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- a.Run(ctx) }()
	b.stop = func() error { cancel(); return <-done }
	t.Cleanup(cancel)
	b.beat()
	synctest.Wait()
	return b
}

// SetVIPs makes the Announcer hold exactly these VIPs.
func (a *Announcer) SetVIPs(vips []netip.Addr) {
	a.mu.Lock()
	before := maps.Clone(a.vips.held)
	a.mu.Unlock()
	for _, vip := range vips {
		if _, held := before[vip]; !held {
			a.Hold(vip)
		}
		delete(before, vip)
	}
	a.Drop(slices.Collect(maps.Keys(before))...)
}

// SetActive makes the Announcer advertise exactly these VIPs.
func (a *Announcer) SetActive(vips []netip.Addr) {
	a.mu.Lock()
	before := maps.Clone(a.vips.announced)
	a.mu.Unlock()
	for _, vip := range vips {
		delete(before, vip)
	}
	a.Hold(slices.Collect(maps.Keys(before))...)
	a.Advertise(slices.SortedFunc(slices.Values(vips), netip.Addr.Compare)...)
}

func (a *Announcer) portOf(family ethernet.Family) ethernet.Port {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.link.ports[family]
}

func (b *fixture) beat() { b.fence.Beat(b.fence.Now()) }

// advance moves time forward while keeping the fence fresh.
func (b *fixture) advance(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		b.beat()
		time.Sleep(min(50*time.Millisecond, time.Until(end)))
	}
	b.beat()
	synctest.Wait()
}

// exchange delivers frames and returns the frames sent in response on the same socket.
func (b *fixture) exchange(f ethernet.Family, frames ...[]byte) [][]byte {
	b.t.Helper()
	p := b.net.open(f)
	if p == nil {
		b.t.Fatalf("no open socket for IPv%d", f)
	}
	p.take()
	p.deliver(frames...)
	synctest.Wait()
	return p.take()
}

// takeClaims returns the buffered claims.
func (b *fixture) takeClaims() []Claim {
	var out []Claim
	for {
		select {
		case c := <-b.Claims():
			out = append(out, c)
		default:
			return out
		}
	}
}

func arpRequest(from ethernet.MAC, sender, target netip.Addr) []byte {
	return ethernet.ARP{Destination: ethernet.Broadcast, Source: from, Op: ethernet.ARPRequest, SenderMAC: from, SenderIP: sender, TargetIP: target}.Encode()
}

func ndpSolicitation(from ethernet.MAC, sender, target netip.Addr) []byte {
	group := ethernet.SolicitedNode(target)
	return ethernet.NDP{
		Destination: ethernet.GroupMAC(group), Source: from, From: sender, To: group,
		Kind: ethernet.NDPSolicitation, Target: target, LinkLayer: from,
	}.Encode()
}

func (b *fixture) expectFrames(what string, want, got [][]byte) {
	b.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		b.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}
