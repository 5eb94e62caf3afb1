package neighbor

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

var (
	own4, own6  = netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::2")
	ownNetworks = []netip.Prefix{netip.PrefixFrom(own4, 24), netip.PrefixFrom(own6, 64)}
	otherHost   = ethernet.MAC{0x02, 0, 0, 0, 0, 0x66}
	upLink      = Link{Index: 3, MAC: ownMAC, Up: true}
)

// socket is a packet socket in memory.
type socket struct {
	mu     sync.Mutex
	queue  [][]byte
	sent   [][]byte
	closed bool
	// sendErr is returned by Send.
	sendErr error
	// reply, if set, returns the response to a sent frame, or nil.
	reply func(frame []byte) []byte
}

func (s *socket) Wait() error { panic("a probe must not call Wait") }

func (s *socket) Receive(buf []byte) (int, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return 0, false, nil
	}
	n := copy(buf, s.queue[0])
	s.queue = s.queue[1:]
	return n, true, nil
}

func (s *socket) Send(frame []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, bytes.Clone(frame))
	if s.reply != nil {
		if answer := s.reply(frame); answer != nil {
			s.queue = append(s.queue, answer)
		}
	}
	return s.sendErr
}

func (*socket) Overflowed() bool { return false }

func (s *socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return nil
}

func (s *socket) deliver(frames ...[]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, frames...)
}

// take returns the frames sent since the previous call.
func (s *socket) take() [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	sent := s.sent
	s.sent = nil
	return sent
}

// fixture is a Prober with in-memory sockets, inside a synctest bubble.
type fixture struct {
	*Prober
	t *testing.T
	// stalled is added to the clock to simulate a paused process.
	stalled atomic.Int64

	mu      sync.Mutex
	sockets map[ethernet.Family][]*socket
	sendErr error
	reply   func(frame []byte) []byte
}

func newFixture(t *testing.T) *fixture {
	b := &fixture{t: t, sockets: map[ethernet.Family][]*socket{}}
	begun := time.Now()
	b.Prober = New("eth0", func() time.Duration { return time.Since(begun) + time.Duration(b.stalled.Load()) })
	b.listen = func(_ int, f ethernet.Family) (ReplyPort, error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		s := &socket{sendErr: b.sendErr, reply: b.reply}
		b.sockets[f] = append(b.sockets[f], s)
		return s, nil
	}
	b.SetLink(upLink)
	b.SetOwn(ownNetworks)
	return b
}

// last returns the newest socket of a family.
func (b *fixture) last(f ethernet.Family) *socket {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sockets[f][len(b.sockets[f])-1]
}

// probeRun is a Probe that runs in the background.
type probeRun struct {
	found Result
	err   error
	done  chan struct{}
}

func (b *fixture) start(targets ...netip.Addr) *probeRun {
	r := &probeRun{done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.found, r.err = b.Probe(b.t.Context(), targets)
	}()
	synctest.Wait()
	return r
}

func reply(from ethernet.MAC, addr netip.Addr) ethernet.ARP {
	return ethernet.ARP{
		Destination: ownMAC, Source: from, Op: ethernet.ARPReply, SenderMAC: from, SenderIP: addr, TargetMAC: ownMAC, TargetIP: own4,
	}
}

func TestProbeSendsThreeRequestsAndCollectsReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		time.Sleep(time.Second)
		begun := b.clock()
		r := b.start(vip4, router4, vip6, unspecified4)
		p4, p6 := b.last(ethernet.IPv4), b.last(ethernet.IPv6)
		if got := len(p4.take()) + len(p6.take()); got != 3 {
			t.Errorf("%d initial requests, want one per target", got)
		}
		p4.deliver(reply(peer, vip4).Encode(), reply(peer, vip4).Encode(), reply(otherHost, vip4).Encode())
		time.Sleep(90 * time.Millisecond)
		request := ethernet.Request(ownMAC, own6, vip6)
		if diff := cmp.Diff([][]byte{request, request}, p6.take()); diff != "" {
			t.Errorf("IPv6 (-want +got):\n%s", diff)
		}
		if got := len(p4.take()); got != 4 {
			t.Errorf("%d more ARP requests, want two per target", got)
		}
		p6.deliver(ethernet.Advertisement(peer, vip6, ownMAC, own6, ethernet.Solicited|ethernet.Override))
		marked := reply(peer, vip4)
		marked.TargetMAC = ethernet.ProbeMAC
		p4.deliver(marked.Encode())
		<-r.done
		if r.err != nil {
			t.Fatal(r.err)
		}
		want := Result{
			Answers: map[netip.Addr][]ethernet.MAC{vip4: {peer, otherHost}, vip6: {peer}},
			ByRules: map[netip.Addr]ethernet.MAC{vip4: peer},
			Begun:   begun, Ended: begun + probeTimeout,
		}
		if diff := cmp.Diff(want, r.found, compareAddrs); diff != "" {
			t.Errorf("found (-want +got):\n%s", diff)
		}
		if !r.found.Answered(vip4, otherHost) || r.found.Answered(router4, peer) {
			t.Error("Answered() disagrees with Answers")
		}
		synctest.Wait()
		if !p4.closed || !p6.closed {
			t.Error("a socket is left open")
		}
	})
}

func TestProbeCountsOnlyRepliesToThisHost(t *testing.T) {
	changed := func(change func(*ethernet.ARP)) []byte {
		p := reply(peer, vip4)
		change(&p)
		return p.Encode()
	}
	advertised := func(change func(*ethernet.NDP)) []byte {
		p := ethernet.NDP{
			Destination: ownMAC, Source: peer, From: vip6, To: own6, Kind: ethernet.NDPAdvertisement,
			Flags: ethernet.Solicited | ethernet.Override, Target: vip6, LinkLayer: peer,
		}
		change(&p)
		return p.Encode()
	}
	for name, tc := range map[string]struct {
		frame []byte
		count bool
	}{
		"a reply":                          {changed(func(*ethernet.ARP) {}), true},
		"a broadcast reply (RFC 5227)":     {changed(func(p *ethernet.ARP) { p.Destination = ethernet.Broadcast }), true},
		"a reply to another host":          {changed(func(p *ethernet.ARP) { p.Destination, p.TargetMAC = ethernet.Broadcast, client }), false},
		"a request":                        {changed(func(p *ethernet.ARP) { p.Op = ethernet.ARPRequest }), false},
		"a gratuitous reply":               {ethernet.Gratuitous(peer, vip4)[1], false},
		"our own reply, reflected":         {changed(func(p *ethernet.ARP) { p.Source, p.SenderMAC = ownMAC, ownMAC }), false},
		"a reply with our MAC as sender":   {changed(func(p *ethernet.ARP) { p.SenderMAC = ownMAC }), false},
		"a reply for another VIP":          {changed(func(p *ethernet.ARP) { p.SenderIP = vip4b }), false},
		"a reply from a multicast MAC":     {changed(func(p *ethernet.ARP) { p.SenderMAC = ethernet.Broadcast }), false},
		"a malformed frame":                {[]byte("garbage"), false},
		"an advertisement":                 {advertised(func(*ethernet.NDP) {}), true},
		"an advertisement without MAC":     {advertised(func(p *ethernet.NDP) { p.LinkLayer = ethernet.MAC{} }), true},
		"a multicast advertisement":        {ethernet.Gratuitous(peer, vip6)[0], false},
		"an unsolicited advertisement":     {advertised(func(p *ethernet.NDP) { p.Flags = ethernet.Override }), false},
		"our own advertisement":            {advertised(func(p *ethernet.NDP) { p.Source, p.LinkLayer = ownMAC, ownMAC }), false},
		"a solicitation":                   {ethernet.Request(peer, vip6b, vip6), false},
		"an advertisement for another VIP": {advertised(func(p *ethernet.NDP) { p.Target = vip6b }), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t)
				r := b.start(vip4, vip6)
				f := ethernet.IPv4
				if _, err := ethernet.DecodeNDP(tc.frame); err == nil {
					f = ethernet.IPv6
				}
				b.last(f).deliver(tc.frame)
				<-r.done
				if got := len(r.found.Answers) == 1; r.err != nil || got != tc.count {
					t.Errorf("Probe() = %v, %v; want the frame counted: %t", r.found.Answers, r.err, tc.count)
				}
			})
		})
	}
}

func TestProbeSourceAddress(t *testing.T) {
	far := netip.MustParsePrefix("10.0.0.1/8")
	for name, tc := range map[string]struct {
		own          []netip.Prefix
		target, want netip.Addr
	}{
		"prefers the target's subnet":             {[]netip.Prefix{far, netip.PrefixFrom(own4, 24)}, router4, own4},
		"falls back to another subnet":            {[]netip.Prefix{far}, router4, far.Addr()},
		"never the target":                        {[]netip.Prefix{netip.PrefixFrom(vip4, 32), netip.PrefixFrom(own4, 24)}, vip4, own4},
		"none without an IPv4 address (RFC 5227)": {[]netip.Prefix{netip.PrefixFrom(own6, 64)}, router4, netip.Addr{}},
		"IPv6": {ownNetworks, vip6, own6},
		"none without an IPv6 address (RFC 4862)": {ownNetworks[:1], vip6, netip.Addr{}},
		"link-local for a link-local target":      {[]netip.Prefix{ownNetworks[1], netip.MustParsePrefix("fe80::1/64")}, router6, netip.MustParseAddr("fe80::1")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t)
				b.SetOwn(tc.own)
				r := b.start(tc.target)
				if diff := cmp.Diff([][]byte{ethernet.Request(ownMAC, tc.want, tc.target)}, b.last(ethernet.FamilyOf(tc.target)).take()); diff != "" {
					t.Errorf("request (-want +got):\n%s", diff)
				}
				<-r.done
			})
		})
	}
}

func TestMulticastReplyCountsForRequestWithoutSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		b.SetOwn(nil)
		r := b.start(vip6)
		b.last(ethernet.IPv6).deliver(ethernet.Gratuitous(peer, vip6)...)
		<-r.done
		if !r.found.Answered(vip6, peer) {
			t.Errorf("found %v, want the multicast reply", r.found.Answers)
		}
	})
}

func TestProbeFailsIfLinkChanges(t *testing.T) {
	down, moved := upLink, upLink
	down.Up, moved.MAC = false, otherHost
	for name, events := range map[string][]Link{
		"down during the probe": {down},
		"removed":               {{}},
		"briefly down":          {down, upLink},
		"brief MAC change":      {moved, upLink},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t)
				r := b.start(vip4)
				time.Sleep(70 * time.Millisecond)
				for _, link := range events {
					b.SetLink(link)
				}
				<-r.done
				if !errors.Is(r.err, ErrNotReady) {
					t.Errorf("found %v, %v, want ErrNotReady", r.found, r.err)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		b.SetLink(down)
		if _, err := b.Probe(t.Context(), []netip.Addr{vip4}); !errors.Is(err, ErrNotReady) {
			t.Errorf("probed a link that is down: %v, want ErrNotReady", err)
		}
		b.SetLink(upLink)
		b.sendErr = errors.New("network is down")
		if _, err := b.Probe(t.Context(), []netip.Addr{vip4}); !errors.Is(err, b.sendErr) {
			t.Errorf("probed with %v, want the kernel's error", err)
		}
	})
}

func TestProbeReportsStall(t *testing.T) {
	for name, after := range map[string]time.Duration{
		"before the second request": 10 * time.Millisecond,
		"before the last request":   50 * time.Millisecond,
		"while waiting":             80 * time.Millisecond,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t)
				r := b.start(vip4)
				b.last(ethernet.IPv4).deliver(reply(peer, vip4).Encode())
				time.Sleep(after)
				b.stalled.Add(int64(maxStall + 50*time.Millisecond))
				<-r.done
				if !errors.Is(r.err, ErrStalled) || !r.found.Answered(vip4, peer) {
					t.Errorf("Probe() = %v, %v, want ErrStalled and the reply", r.found, r.err)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		r := b.start(vip4)
		time.Sleep(10 * time.Millisecond)
		b.stalled.Add(int64(100 * time.Millisecond))
		<-r.done
		if r.err != nil || r.found.Ended-r.found.Begun < probeTimeout {
			t.Errorf("found %+v, %v after a short delay", r.found, r.err)
		}
	})
}

func TestConcurrentProbesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		var runs []*probeRun
		for range maxConcurrentProbes + 1 {
			runs = append(runs, b.start(vip4))
		}
		for i, r := range runs {
			<-r.done
			if late := i == maxConcurrentProbes; r.err != nil || (r.found.Begun > 0) != late {
				t.Errorf("probe %d found %+v, %v", i, r.found, r.err)
			}
		}
		if len(b.slots) != 0 {
			t.Errorf("%d slots were not released", len(b.slots))
		}
	})
}

func TestProbeRejectsInvalidInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		var many []netip.Addr
		for addr := vip4; len(many) <= MaxTargets; addr = addr.Next() {
			many = append(many, addr)
		}
		for name, targets := range map[string][]netip.Addr{"empty": nil, "not unicast": {unspecified4, ethernet.AllNodes}, "too many": many} {
			if _, err := b.Probe(t.Context(), targets); err == nil {
				t.Errorf("%s: no error", name)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := b.Probe(ctx, []netip.Addr{vip4}); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the context's error", err)
		}
	})
}

func TestSocketThatCannotBeOpenedIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		want := errors.New("too many open files")
		b.listen = func(int, ethernet.Family) (ReplyPort, error) { return nil, want }
		if _, err := b.Probe(t.Context(), []netip.Addr{vip4}); !errors.Is(err, want) {
			t.Errorf("Probe() = %v, want %v", err, want)
		}
		p := b.Poller()
		defer p.Close()
		p.Refresh()
		if err := p.Request(vip4, ethernet.MAC{}); !errors.Is(err, want) {
			t.Errorf("Request() = %v, want %v", err, want)
		}
	})
}
