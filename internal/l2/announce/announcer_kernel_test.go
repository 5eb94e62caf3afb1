//go:build kernel

package announce

import (
	"bufio"
	"context"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// director is a host that runs an Announcer.
type director struct {
	*host
	*Announcer
	fence   *Fence
	reports chan error
	// stall and resume stop and restart the fence's beats.
	stall, resume func()
	stop          func()
}

// newDirector runs an Announcer on a host, as a standby for vip4 and vip6.
func newDirector(st *host, change func(*Config)) *director {
	st.t.Helper()
	d := &director{host: st, fence: NewFence(nil), reports: make(chan error, 100)}
	cfg := Config{Interface: "eth0", Fence: d.fence, Report: func(err error) { d.reports <- err }}
	if change != nil {
		change(&cfg)
	}
	a, err := New(cfg)
	must(st.t, err)
	d.Announcer = a
	a.SetVIPs([]netip.Addr{vip4, vip6})
	must(st.t, a.LinkChanged(st.linkState()))
	d.startBeating()

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if err := netns.Set(st.ns); err != nil {
			done <- err
			return
		}
		done <- a.Run(ctx)
	}()
	d.stop = sync.OnceFunc(func() {
		cancel()
		must(st.t, <-done)
		select {
		case err := <-d.reports:
			st.t.Errorf("reported: %v", err)
		default:
		}
	})
	st.t.Cleanup(d.stop)
	eventually(st.t, "sockets", func() bool { return a.portOf(ethernet.IPv4) != nil && a.portOf(ethernet.IPv6) != nil })
	return d
}

// startBeating keeps the fence fresh until the test ends or the director stalls.
func (d *director) startBeating() {
	var mu sync.Mutex
	stalled := false
	d.stall = func() { mu.Lock(); stalled = true; mu.Unlock() }
	d.resume = func() { mu.Lock(); stalled = false; mu.Unlock() }
	stop := make(chan struct{})
	done := make(chan struct{})
	d.t.Cleanup(func() { close(stop); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			mu.Lock()
			if !stalled {
				d.fence.Beat(d.fence.Now())
			}
			mu.Unlock()
			select {
			case <-stop:
				return
			case <-tick.C:
			}
		}
	}()
}

const (
	directorAddrs = "192.0.2.2/24 2001:db8::2/64"
	clientAddrs   = "192.0.2.100/24 2001:db8::64/64"
)

// forEachFamily runs a subtest for an IPv4 and an IPv6 VIP.
func forEachFamily(t *testing.T, f func(t *testing.T, vip netip.Addr)) {
	for _, vip := range []netip.Addr{vip4, vip6} {
		name := "IPv4"
		if vip.Is6() {
			name = "IPv6"
		}
		t.Run(name, func(t *testing.T) { f(t, vip) })
	}
}

func directorAndClient(t *testing.T, change func(*Config)) (*lan, *director, *host) {
	s := newLAN(t)
	d := newDirector(s.addHost("director", ownMAC, strings.Fields(directorAddrs)...), change)
	return s, d, s.addHost("client", client, strings.Fields(clientAddrs)...)
}

func TestLinuxClientResolvesOnlyActiveDirector(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		if mac, ok := c.resolve(vip); ok {
			t.Fatalf("resolved to %s on a standby", mac)
		}
		d.SetActive([]netip.Addr{vip})
		c.mustResolve(vip, ownMAC)
		d.SetActive(nil)
		c.deleteNeighbor(vip)
		if mac, ok := c.resolve(vip); ok {
			t.Fatalf("resolved to %s after the return to standby", mac)
		}
		if got := d.Stats(); got.Answered == 0 || got.Malformed != 0 || got.SendErrors != 0 || got.Claims != 0 {
			t.Errorf("stats %+v", got)
		}
	})
}

func TestAnnouncementUpdatesClientCache(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		c.setNeighbor(vip, peer, netlink.NUD_REACHABLE)
		d.SetActive([]netip.Addr{vip})
		eventually(t, "the client's entry to move", func() bool {
			mac, _ := c.neighborEntry(vip)
			return mac == ownMAC
		})
		if got := d.Stats(); got.Answered != 0 {
			t.Errorf("the entry was updated by a reply: %+v", got)
		}
	})
}

// A gratuitous announcement updates a neighbor entry but does not create one, so a new entry proves
// a directed announcement.
func TestGatewayGetsDirectedAnnouncement(t *testing.T) {
	for name, neighbors := range map[string]neighborTable{
		"known MAC":   {netip.MustParseAddr("192.0.2.100"): client, netip.MustParseAddr("2001:db8::64"): client},
		"unknown MAC": nil,
	} {
		t.Run(name, func(t *testing.T) {
			forEachFamily(t, func(t *testing.T, vip netip.Addr) {
				_, d, c := directorAndClient(t, func(c *Config) { c.Neighbors = neighbors })
				d.SetGateways([]netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::64")})
				d.SetActive([]netip.Addr{vip})
				eventually(t, "the gateway to learn the VIP", func() bool {
					mac, _ := c.neighborEntry(vip)
					return mac == ownMAC
				})
				if got := d.Stats(); got.Answered != 0 {
					t.Errorf("the entry was created by a reply: %+v", got)
				}
			})
		})
	}
}

func TestUnicastProbeIsAnswered(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		d.SetActive([]netip.Addr{vip})
		c.setNeighbor(vip, ownMAC, netlink.NUD_PROBE)
		eventually(t, "the client's entry to be confirmed", func() bool {
			_, state := c.neighborEntry(vip)
			if state&(netlink.NUD_STALE|netlink.NUD_FAILED) != 0 {
				// An announcement interfered; only a reply confirms the entry.
				c.setNeighbor(vip, ownMAC, netlink.NUD_PROBE)
			}
			return state == netlink.NUD_REACHABLE
		})
	})
}

// A snooping bridge forwards solicitations only to members of their group. The test first checks
// this with an unused address.
func TestSolicitationsPassSnoopingBridge(t *testing.T) {
	s, d, c := directorAndClient(t, nil)
	d.SetActive([]netip.Addr{vip6})
	s.snoop()
	capture := d.listen(ethernet.IPv6)
	buf := make([]byte, ethernet.MaxFrameLen)
	receivesSolicitation := func(addr netip.Addr) bool {
		for ok := true; ok; _, ok, _ = capture.Receive(buf) {
		}
		c.sendDatagram(addr)
		eventually(t, "resolution of "+addr.String(), func() bool {
			_, state := c.neighborEntry(addr)
			return state&(netlink.NUD_REACHABLE|netlink.NUD_FAILED) != 0
		})
		received := false
		for {
			n, ok, err := capture.Receive(buf)
			must(t, err)
			if !ok {
				return received
			}
			p, err := ethernet.DecodeNDP(buf[:n])
			received = received || err == nil && p.Target == addr && p.Kind == ethernet.NDPSolicitation
		}
	}
	// Each attempt uses a new address, because the kernel does not immediately retry a failed one.
	unused := netip.MustParseAddr("2001:db8::dead:0")
	eventually(t, "the bridge to snoop", func() bool {
		unused = unused.Next()
		return !receivesSolicitation(unused)
	})
	if _, state := c.neighborEntry(vip6); state != netlink.NUD_NONE {
		c.deleteNeighbor(vip6)
	}
	if !receivesSolicitation(vip6) {
		t.Error("the director did not receive the solicitation for its VIP")
	}
	c.mustResolve(vip6, ownMAC)
}

func TestStandbyJoinsAndLeavesGroups(t *testing.T) {
	s := newLAN(t)
	d := newDirector(s.addHost("director", ownMAC, strings.Fields(directorAddrs)...), nil)
	const count = 450 // Needs several sockets.
	vips := []netip.Addr{vip4}
	for addr := netip.MustParseAddr("2001:db8:1::1:0"); len(vips) <= count; addr = addr.Next() {
		vips = append(vips, addr)
	}
	d.SetVIPs(vips)
	eventually(t, "all groups", func() bool { return joined(t, d.host, vips[1:]) == count })
	d.SetVIPs(vips[:11])
	eventually(t, "ten groups", func() bool { return joined(t, d.host, vips[1:]) == 10 })
	d.stop()
	if got := joined(t, d.host, vips[1:]); got != 0 {
		t.Errorf("still in %d groups after Run returned", got)
	}
}

// joined counts the solicited-node groups of the VIPs that a host has joined.
func joined(t *testing.T, st *host, vips []netip.Addr) int {
	t.Helper()
	groups := map[string]bool{}
	inNamespace(t, st.ns, func() error {
		file, err := os.Open("/proc/thread-self/net/igmp6")
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		lines := bufio.NewScanner(file)
		for lines.Scan() {
			if fields := strings.Fields(lines.Text()); len(fields) > 2 && fields[1] == "eth0" {
				groups[fields[2]] = true
			}
		}
		return lines.Err()
	})
	count := 0
	for _, vip := range vips {
		if groups[strings.ReplaceAll(ethernet.SolicitedNode(vip).StringExpanded(), ":", "")] {
			count++
		}
	}
	return count
}

func TestStalledDirectorDoesNotAnswer(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		d.SetActive([]netip.Addr{vip})
		c.mustResolve(vip, ownMAC)
		d.stall()
		eventually(t, "the fence to expire", func() bool { return !d.fence.Fresh() })
		answered := d.Stats().Answered
		c.deleteNeighbor(vip)
		if mac, ok := c.resolve(vip); ok {
			t.Fatalf("resolved to %s on a stalled director", mac)
		}
		if got := d.Stats(); got.Answered != answered || got.StaleDrops == 0 {
			t.Errorf("stats %+v, want %d answers and some stale drops", got, answered)
		}
		d.resume()
		eventually(t, "a fresh fence", d.fence.Fresh)
		c.mustResolve(vip, ownMAC)
	})
}

// Requests queue up while the process is paused. They are discarded when it resumes, even if it is
// still the active director.
func TestQueuedRequestsAreDiscarded(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		d.SetActive([]netip.Addr{vip})
		c.mustResolve(vip, ownMAC)
		d.stall()
		// Holding the lock pauses the Announcer.
		d.mu.Lock()
		answered := d.stats.Answered
		// An announcement would trigger a new request from the client.
		d.schedule.stop(vip)
		eventually(t, "the fence to expire", func() bool { return !d.fence.Fresh() })
		c.deleteNeighbor(vip)
		_, found := c.resolve(vip)
		d.fence.Beat(d.fence.Now())
		d.mu.Unlock()
		if found {
			t.Fatal("resolved while the Announcer was paused")
		}
		eventually(t, "the sockets to be drained", func() bool { return d.Stats().StaleDrops >= 3 })
		if got := d.Stats(); got.Answered != answered {
			t.Errorf("stats %+v, want %d answers as before", got, answered)
		}
	})
}

// expectClaim waits for a matching claim and ignores others.
func (d *director) expectClaim(vip netip.Addr, mac ethernet.MAC, kinds ...Kind) {
	d.t.Helper()
	deadline := time.After(waitTimeout)
	for {
		select {
		case c := <-d.Claims():
			for _, kind := range kinds {
				if c.VIP == vip && c.MAC == mac && c.Kind == kind && c.Interface == "eth0" {
					return
				}
			}
			d.t.Logf("ignoring claim %v", c)
		case <-deadline:
			d.t.Fatalf("no claim of %s by %s, %v; counted %+v", vip, mac, kinds, d.Stats())
		}
	}
}

func TestForeignClaimIsReported(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		s, d, _ := directorAndClient(t, nil)
		p := s.addHost("peer", peer, "192.0.2.3/24", "2001:db8::3/64")
		for _, frame := range ethernet.Gratuitous(peer, vip) {
			must(t, p.listen(ethernet.FamilyOf(vip)).Send(frame))
		}
		d.expectClaim(vip, peer, Gratuitous)

		// The peer's kernel answers for the VIP, which only a probe reveals.
		p.addAddress(netip.PrefixFrom(vip, vip.BitLen()).String())
		if vip.Is6() {
			eventually(t, "the peer to listen", func() bool { return joined(t, p, []netip.Addr{vip}) == 1 })
		}
		// Probe twice, because a reply right after an announcement is rate-limited.
		d.probe(vip)
		d.probe(vip)
		d.expectClaim(vip, peer, Answer)
	})
}

// A pool's only director also lets its kernel answer.
func TestReplyFromOwnKernelIsNotAClaim(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		d.addAddress(netip.PrefixFrom(vip, vip.BitLen()).String())
		c.mustResolve(vip, ownMAC)
		d.SetActive([]netip.Addr{vip})
		c.deleteNeighbor(vip)
		c.mustResolve(vip, ownMAC)
		d.probe(vip)
		answered := d.Stats().Answered
		eventually(t, "an answer", func() bool {
			c.setNeighbor(vip, ownMAC, netlink.NUD_PROBE) // An announcement can end this state before the client has sent its request.
			return d.Stats().Answered > answered
		})
		if got := d.Stats(); got.Claims != 0 {
			t.Errorf("counted %d claims from the director's own kernel", got.Claims)
		}
	})
}

func TestAnnouncerRecoversWithInterface(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		s, d, c := directorAndClient(t, nil)
		d.SetActive([]netip.Addr{vip})
		c.mustResolve(vip, ownMAC)

		must(t, d.nl.LinkSetDown(d.host.link))
		must(t, d.LinkChanged(d.linkState()))
		must(t, d.nl.LinkSetUp(d.host.link))
		eventually(t, "carrier", func() bool { return d.linkState().Up })
		must(t, d.LinkChanged(d.linkState()))
		c.deleteNeighbor(vip)
		c.mustResolve(vip, ownMAC)

		before := d.portOf(ethernet.FamilyOf(vip))
		must(t, s.nl.LinkDel(linkOf(t, s.nl, "director")))
		must(t, d.LinkChanged(LinkState{}))
		s.plugIn(d.host, "director2")
		d.mac = ownMAC
		must(t, d.LinkChanged(d.linkState()))
		eventually(t, "a socket on the new interface", func() bool {
			p := d.portOf(ethernet.FamilyOf(vip))
			return p != nil && p != before
		})
		c.deleteNeighbor(vip)
		c.mustResolve(vip, ownMAC)
	})
}
