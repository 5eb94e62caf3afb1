//go:build kernel

package announce

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
)

// waitTimeout bounds the wait for an expected kernel event.
const waitTimeout = time.Minute

// lan is a bridge in its own network namespace.
type lan struct {
	t      testing.TB
	ns     netns.NsHandle
	nl     *netlink.Handle
	bridge netlink.Link
}

// host is a network namespace attached to a lan.
type host struct {
	t    testing.TB
	ns   netns.NsHandle
	nl   *netlink.Handle
	link netlink.Link
	mac  ethernet.MAC
}

func newLAN(t testing.TB) *lan {
	t.Helper()
	s := &lan{t: t}
	s.ns, s.nl = newNamespace(t)
	snooping := true
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}, MulticastSnooping: &snooping}
	must(t, s.nl.LinkAdd(bridge))
	s.bridge = linkOf(t, s.nl, "br0")
	must(t, s.nl.LinkSetUp(s.bridge))
	return s
}

// newNamespace creates a network namespace that lasts until the end of the test.
func newNamespace(t testing.TB) (netns.NsHandle, *netlink.Handle) {
	t.Helper()
	var ns netns.NsHandle
	var err error
	onThread(func() { ns, err = netns.New() })
	must(t, err)
	t.Cleanup(func() { must(t, ns.Close()) })
	handle, err := netlink.NewHandleAt(ns)
	must(t, err)
	t.Cleanup(handle.Close)
	return ns, handle
}

// onThread runs f on a thread that is discarded afterwards.
func onThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		f()
	}()
	<-done
}

func inNamespace(t testing.TB, ns netns.NsHandle, f func() error) {
	t.Helper()
	var err error
	onThread(func() {
		if err = netns.Set(ns); err == nil {
			err = f()
		}
	})
	must(t, err)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func linkOf(t testing.TB, nl *netlink.Handle, name string) netlink.Link {
	t.Helper()
	link, err := nl.LinkByName(name)
	must(t, err)
	return link
}

func (s *lan) addHost(name string, mac ethernet.MAC, addrs ...string) *host {
	s.t.Helper()
	st := &host{t: s.t, mac: mac}
	st.ns, st.nl = newNamespace(s.t)
	s.plugIn(st, name)
	for _, addr := range addrs {
		st.addAddress(addr)
	}
	return st
}

// plugIn connects a host's eth0 to the bridge.
func (s *lan) plugIn(st *host, name string) {
	s.t.Helper()
	veth := &netlink.Veth{
		LinkAttrs:        netlink.LinkAttrs{Name: name, MasterIndex: s.bridge.Attrs().Index},
		PeerName:         "eth0",
		PeerHardwareAddr: st.mac[:],
		PeerNamespace:    netlink.NsFd(int(st.ns)),
	}
	must(s.t, s.nl.LinkAdd(veth))
	must(s.t, s.nl.LinkSetUp(linkOf(s.t, s.nl, name)))
	st.link = linkOf(s.t, st.nl, "eth0")
	// Detect unreachability in 0.2 s instead of 3 s, and probe stale entries immediately.
	inNamespace(s.t, st.ns, func() error {
		for _, family := range []string{"ipv4", "ipv6"} {
			dir := "/proc/sys/net/" + family + "/neigh/eth0/"
			retransmit := os.WriteFile(dir+"retrans_time_ms", []byte("70"), 0)
			delay := os.WriteFile(dir+"delay_first_probe_time", []byte("0"), 0)
			if err := errors.Join(retransmit, delay); err != nil {
				return err
			}
		}
		return nil
	})
	must(s.t, st.nl.LinkSetUp(st.link))
	st.link = linkOf(s.t, st.nl, "eth0")
	// The bridge forwards nothing until its end has carrier too.
	eventually(s.t, "carrier of "+name, func() bool {
		return linkOf(s.t, st.nl, "eth0").Attrs().OperState == netlink.OperUp &&
			linkOf(s.t, s.nl, name).Attrs().OperState == netlink.OperUp
	})
}

func (st *host) addAddress(addr string) {
	st.t.Helper()
	parsed, err := netlink.ParseAddr(addr)
	must(st.t, err)
	if parsed.IP.To4() == nil {
		parsed.Flags = unix.IFA_F_NODAD
	}
	must(st.t, st.nl.AddrAdd(st.link, parsed))
}

func (st *host) linkState() LinkState {
	attrs := linkOf(st.t, st.nl, "eth0").Attrs()
	mac, _ := ethernet.MACFrom(attrs.HardwareAddr)
	return LinkState{Index: attrs.Index, MAC: mac, Up: attrs.OperState == netlink.OperUp}
}

// neighborEntry returns the MAC address and state of an entry in the host's neighbor table.
func (st *host) neighborEntry(addr netip.Addr) (ethernet.MAC, int) {
	st.t.Helper()
	family := netlink.FAMILY_V4
	if addr.Is6() {
		family = netlink.FAMILY_V6
	}
	neighbors, err := netlab.Dump(func() ([]netlink.Neigh, error) {
		return st.nl.NeighList(st.link.Attrs().Index, family)
	})
	must(st.t, err)
	for _, n := range neighbors {
		if got, _ := netip.AddrFromSlice(n.IP); got.Unmap() == addr {
			mac, _ := ethernet.MACFrom(n.HardwareAddr)
			return mac, n.State
		}
	}
	return ethernet.MAC{}, netlink.NUD_NONE
}

func (st *host) setNeighbor(addr netip.Addr, mac ethernet.MAC, state int) {
	st.t.Helper()
	must(st.t, st.nl.NeighSet(&netlink.Neigh{
		LinkIndex: st.link.Attrs().Index, IP: addr.AsSlice(), HardwareAddr: mac[:], State: state,
	}))
}

func (st *host) deleteNeighbor(addr netip.Addr) {
	st.t.Helper()
	must(st.t, st.nl.NeighDel(&netlink.Neigh{LinkIndex: st.link.Attrs().Index, IP: addr.AsSlice()}))
}

// sendDatagram triggers address resolution for addr.
func (st *host) sendDatagram(addr netip.Addr) {
	st.t.Helper()
	inNamespace(st.t, st.ns, func() error {
		conn, err := net.Dial("udp", netip.AddrPortFrom(addr, 9).String())
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		_, err = conn.Write([]byte("x"))
		return err
	})
}

// resolve makes the host's kernel resolve an address once, including its retransmissions.
func (st *host) resolve(addr netip.Addr) (ethernet.MAC, bool) {
	st.t.Helper()
	st.sendDatagram(addr)
	var mac ethernet.MAC
	var state int
	eventually(st.t, "resolution of "+addr.String(), func() bool {
		mac, state = st.neighborEntry(addr)
		return state&(netlink.NUD_REACHABLE|netlink.NUD_FAILED) != 0
	})
	return mac, state == netlink.NUD_REACHABLE
}

// mustResolve retries until an address resolves to the given MAC address. On a slow host, the
// director may stall for a whole attempt.
func (st *host) mustResolve(addr netip.Addr, at ethernet.MAC) {
	st.t.Helper()
	eventually(st.t, addr.String()+" to resolve to "+at.String(), func() bool {
		mac, ok := st.resolve(addr)
		return ok && mac == at
	})
}

// listen opens a packet socket on the host.
func (st *host) listen(f ethernet.Family) ethernet.Port {
	st.t.Helper()
	var p ethernet.Port
	inNamespace(st.t, st.ns, func() error {
		opened, err := packetsocket.Network{}.Listen(st.link.Attrs().Index, f)
		p = opened
		return err
	})
	st.t.Cleanup(func() { must(st.t, p.Close()) })
	return p
}

// eventually polls until condition is true.
func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	deadline := time.NewTimer(waitTimeout)
	defer deadline.Stop()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !condition() {
		select {
		case <-tick.C:
		case <-deadline.C:
			t.Fatalf("still waiting for: %s", what)
		}
	}
}

// snoop makes the bridge forward multicast only to MLD members. That requires a querier, here the
// bridge itself, and takes effect after the response interval.
func (s *lan) snoop() {
	s.t.Helper()
	// A querier needs a source address.
	eventually(s.t, "the bridge's address", func() bool {
		addrs, err := netlab.Dump(func() ([]netlink.Addr, error) {
			return s.nl.AddrList(s.bridge, netlink.FAMILY_V6)
		})
		must(s.t, err)
		return len(addrs) > 0 && addrs[0].Flags&unix.IFA_F_TENTATIVE == 0
	})
	const centiseconds = 50
	s.setBridge(nl.IFLA_BR_MCAST_QUERY_RESPONSE_INTVL, binary.NativeEndian.AppendUint64(nil, centiseconds))
	s.setBridge(nl.IFLA_BR_MCAST_STARTUP_QUERY_INTVL, binary.NativeEndian.AppendUint64(nil, centiseconds))
	s.setBridge(nl.IFLA_BR_MCAST_QUERIER, []byte{1})
}

func (s *lan) setBridge(attribute int, value []byte) {
	s.t.Helper()
	inNamespace(s.t, s.ns, func() error {
		request := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK)
		message := nl.NewIfInfomsg(unix.AF_UNSPEC)
		message.Index = int32(s.bridge.Attrs().Index)
		request.AddData(message)
		info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
		info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated("bridge"))
		info.AddRtAttr(nl.IFLA_INFO_DATA, nil).AddRtAttr(attribute, value)
		request.AddData(info)
		_, err := request.Execute(unix.NETLINK_ROUTE, 0)
		return err
	})
}
