//go:build kernel

package failstatic_test

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// loneLab has the kernel of a lone director, without a process, and one other host.
type loneLab struct {
	t        *testing.T
	director *netlab.NS
	tables   failstatic.Tables
	// port, mac and from belong to the other host.
	port      ethernet.Port
	mac       ethernet.MAC
	from, vip netip.Addr
	// gateway is a third host.
	gateway netip.Addr
}

func (l loneLab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func forEachLoneLab(t *testing.T, test func(*testing.T, loneLab)) {
	for name, tc := range map[string]struct{ director, host, vip, gateway string }{
		"IPv4": {"192.0.2.1/24", "192.0.2.10", "192.0.2.200", "192.0.2.254/24"},
		"IPv6": {"2001:db8::1/64", "2001:db8::10", "2001:db8::12:3456", "2001:db8::fe/64"},
	} {
		t.Run(name, func(t *testing.T) {
			network := netlab.NewNetwork(t)
			l := loneLab{t: t, director: network.Host(tc.director), from: netip.MustParseAddr(tc.host), vip: netip.MustParseAddr(tc.vip)}
			network.Host(tc.gateway)
			l.gateway = netip.MustParsePrefix(tc.gateway).Addr()
			host := network.Host()
			port, err := socketsIn{host}.Listen(host.Link("eth0").Attrs().Index, ethernet.FamilyOf(l.vip))
			l.must(err)
			t.Cleanup(func() { _ = port.Close() })
			l.port, l.mac = port, ethernet.MAC(host.MAC("eth0"))
			l.tables = answerAlone(t, l.director, l.vip)
			test(t, l)
		})
	}
}

func (l loneLab) directorMAC() ethernet.MAC { return ethernet.MAC(l.director.MAC("eth0")) }

func (l loneLab) request() []byte { return ethernet.Directed(l.mac, l.from, l.vip, ethernet.MAC{}) }

// receives reports whether a matching frame arrives within a second.
func (l loneLab) receives(match func(frame []byte) bool) (found bool) {
	for end := time.Now().Add(time.Second); !found && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		l.must(ethernet.Drain(l.port, func(frame []byte) { found = found || match(frame) }))
	}
	return found
}

// isAnswered sends a request once, and reports whether a reply maps the VIP to the director's current MAC address.
func (l loneLab) isAnswered(request []byte) bool {
	l.must(ethernet.Drain(l.port, func([]byte) {}))
	l.must(l.port.Send(request))
	mac := l.directorMAC()
	return l.receives(func(frame []byte) bool {
		if source := ethernet.MAC(frame[6:12]); source != mac {
			return false
		}
		if p, err := ethernet.DecodeARP(frame); err == nil {
			return p.Op == ethernet.ARPReply && p.SenderIP == l.vip && p.SenderMAC == mac
		}
		p, err := ethernet.DecodeNDP(frame)
		return err == nil && p.Kind == ethernet.NDPAdvertisement && p.Target == l.vip && p.SenderMAC() == mac
	})
}

func TestLoneKernelAnswersAFirstRequest(t *testing.T) {
	forEachLoneLab(t, func(t *testing.T, l loneLab) {
		if !l.isAnswered(l.request()) {
			t.Error("a first request got no reply")
		}
	})
}

// A bond with fail_over_mac changes its address with each failover, and returns to the first.
func TestKernelAnswersFromAChangedMACAddress(t *testing.T) {
	forEachLoneLab(t, func(t *testing.T, l loneLab) {
		first := l.director.MAC("eth0")
		for _, mac := range []net.HardwareAddr{{2, 0, 0, 0, 9, 1}, {2, 0, 0, 0, 9, 2}, first} {
			l.must(l.director.Links().LinkSetHardwareAddr(l.director.Link("eth0"), mac))
			l.must(l.director.Ping(l.gateway.String()))
			if !l.isAnswered(l.request()) {
				t.Errorf("a lone director's kernel does not answer from %s", mac)
			}
		}
	})
}

func TestBridgeDoesNotAnswerFromThePortsMACAddress(t *testing.T) {
	forEachLoneLab(t, func(t *testing.T, l loneLab) {
		links, port := l.director.Links(), l.director.Link("eth0")
		l.must(l.tables.Remove("eth0"))
		l.director.Down("eth0")
		l.must(links.LinkSetName(port, "port0"))
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.HardwareAddr = "eth0", net.HardwareAddr{2, 0, 0, 0, 9, 1}
		l.must(links.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}))
		l.must(links.LinkSetMaster(port, l.director.Link("eth0")))
		l.director.Up("port0")
		l.director.Up("eth0")
		answerAlone(t, l.director, l.vip)
		// The port forwards only after the kernel has noticed its carrier.
		if !slices.ContainsFunc(slices.Repeat([][]byte{l.request()}, 10), l.isAnswered) {
			t.Fatal("the bridge does not answer")
		}

		l.must(l.port.Send(ethernet.Directed(l.mac, l.from, l.gateway, ethernet.MAC(port.Attrs().HardwareAddr))))
		if !l.isAnswered(l.request()) {
			t.Error("after a frame for its port, the bridge does not answer from its own address")
		}
	})
}

// A director of another cluster that waits for the address takes it after three seconds without a reply.
func TestLoneKernelDefendsItsVIPAgainstAnAddressCheck(t *testing.T) {
	forEachLoneLab(t, func(t *testing.T, l loneLab) {
		probe := ethernet.Request(l.mac, l.from, l.vip)
		for range 2 {
			if l.isAnswered(probe) {
				return
			}
		}
		t.Error("neither a probe nor its repetition got a reply, so the address seems free")
	})
}

func TestLoneKernelMarksOnlyItsRepliesToProbes(t *testing.T) {
	forEachLoneLab(t, func(t *testing.T, l loneLab) {
		for wantMark, request := range map[bool][]byte{true: ethernet.Request(l.mac, l.from, l.vip), false: l.request()} {
			l.must(l.port.Send(request))
			isReply := func(frame []byte) bool { return ethernet.MAC(frame[:6]) == l.mac }
			if !l.receives(func(frame []byte) bool { return isReply(frame) && ethernet.HasProbeMark(frame) == wantMark }) {
				t.Errorf("no reply arrived for which HasProbeMark is %t", wantMark)
			}
		}
	})
}

func TestLoneKernelYieldsOnlyToADirector(t *testing.T) {
	probe := func(l loneLab) []byte { return ethernet.Request(l.mac, l.from, l.vip) }
	broadcast := func(l loneLab) []byte { return ethernet.Gratuitous(l.mac, l.vip)[0] }
	unicast := func(l loneLab) []byte { return ethernet.GratuitousTo(l.directorMAC(), l.mac, l.vip, 0) }
	for name, tc := range map[string]struct {
		frames  []func(loneLab) []byte
		answers bool
	}{
		"a stray announcement":        {[]func(loneLab) []byte{broadcast}, true},
		"a probe of another pool":     {[]func(loneLab) []byte{probe}, true},
		"a probe and an announcement": {[]func(loneLab) []byte{probe, broadcast}, false},
		"a unicast announcement":      {[]func(loneLab) []byte{unicast}, false},
	} {
		t.Run(name, func(t *testing.T) {
			forEachLoneLab(t, func(t *testing.T, l loneLab) {
				for _, frame := range tc.frames {
					l.must(l.port.Send(frame(l)))
					time.Sleep(200 * time.Millisecond)
				}
				if got := l.isAnswered(l.request()); got != tc.answers {
					t.Errorf("the kernel answers: %t, want %t", got, tc.answers)
				}
				lone, err := l.tables.Lone("eth0")
				armed, _ := l.tables.Armed("eth0")
				if err != nil || !tc.answers && len(lone)+len(armed) > 0 {
					t.Errorf("the lone VIPs are %v, and the armed ones %v: %v", lone, armed, err)
				}
			})
		})
	}
}

// socketsIn opens an announcer's sockets in a namespace.
type socketsIn struct{ ns *netlab.NS }

func (s socketsIn) Listen(index int, f ethernet.Family) (port ethernet.Port, _ error) {
	err := s.ns.Do(func() (err error) {
		port, err = packetsocket.Network{}.Listen(index, f)
		return err
	})
	return port, err
}

func (s socketsIn) Member(index int) (member ethernet.Member, _ error) {
	err := s.ns.Do(func() (err error) {
		member, err = packetsocket.Network{}.Member(index)
		return err
	})
	return member, err
}

// startAnnouncer advertises the VIP until the test ends, and waits for the first announcement.
func (l loneLab) startAnnouncer(t *testing.T) *announce.Announcer {
	fence := announce.NewFence(func() time.Duration { return time.Second })
	fence.Beat(fence.Now())
	announcer, err := announce.New(announce.Config{Network: socketsIn{l.director}, Interface: "eth0", Fence: fence})
	l.must(err)
	l.must(announcer.LinkChanged(announce.LinkState{Index: l.director.Link("eth0").Attrs().Index, MAC: l.directorMAC(), Up: true}))
	announcer.Advertise(l.vip)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- announcer.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		l.must(<-done)
	})
	announcement := ethernet.Gratuitous(l.directorMAC(), l.vip)[0]
	if !l.receives(func(frame []byte) bool { return bytes.Equal(frame, announcement) }) {
		t.Fatal("the VIP was not announced")
	}
	return announcer
}

// A host that ignores broadcast announcements, or whose switch suppresses them, depends on the unicast copy.
func TestLoneDirectorUnicastsAnnouncementsToRequesters(t *testing.T) {
	forEachLoneLab(t, func(t *testing.T, l loneLab) {
		announcer := l.startAnnouncer(t)
		if !l.isAnswered(l.request()) {
			t.Fatal("a request got no reply")
		}
		announcer.RepeatAll()
		directed := ethernet.Directed(l.directorMAC(), l.vip, l.from, l.mac)
		if !l.receives(func(frame []byte) bool { return bytes.Equal(frame, directed) }) {
			t.Errorf("the host that asked for the VIP got no unicast announcement: %+v", announcer.Stats())
		}
	})
}
