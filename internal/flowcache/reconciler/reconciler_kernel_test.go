//go:build kernel

package reconciler

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/tcfilter"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestConnectionSurvivesTheLifeCycle(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		conn := s.client.Connect("tcp", s.vip)
		s.must(conn.EchoMany(1 << 20))
		s.open()
		s.wantCached(conn, true)

		// A killed process leaves its filters, which the next one replaces.
		s.cache.Close()
		s.must(conn.EchoMany(1 << 20))
		s.Reconciler = New(s.cfg)
		s.must(s.counters.restore())
		s.open()
		s.wantCached(conn, true)

		s.want = flowcache.Desired{}
		s.sync("")
		s.must(conn.EchoMany(1 << 20))
		if !s.hasQdisc() {
			t.Error("the last service took the qdisc with it, which drops queued packets")
		}
		s.want.Uninstalled = true
		s.sync("")
		if s.hasQdisc() {
			t.Error("a qdisc remains")
		}
	})
}

func (s *site) hasQdisc() bool {
	qdiscs, err := s.node.Links().QdiscList(nil)
	s.must(err)
	return slices.ContainsFunc(qdiscs, func(q netlink.Qdisc) bool { return q.Type() == "clsact" })
}

func TestTrackedConnectionsAreNotCached(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		s.open()
		time.Sleep(300 * time.Millisecond) // The open connection may still owe an acknowledgment.
		s.wantCached(s.client.Connect("tcp", net.JoinHostPort(s.lan+"100", "81")), false)
		if got := s.node.Sysctl("netfilter/nf_conntrack_tcp_be_liberal"); got != "0" {
			t.Errorf("nf_conntrack_tcp_be_liberal is %s", got)
		}
	})
}

func TestChangesReachOpenFlows(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		conn := s.open()
		enabled := s.want.Services
		s.want.Services = map[flowcache.Service]bool{}
		for service := range enabled {
			s.want.Services[service] = service.Ports.Protocol == netstate.UDP
		}
		s.sync(v1alpha1.ReasonFlowCacheAttached)
		s.wantCached(conn, false)

		s.want.Services = enabled
		conn = s.open()
		s.chain("type filter hook forward priority 0; drop")
		time.Sleep(1100 * time.Millisecond)
		if _, err := conn.TryFor("forbidden", 300*time.Millisecond); err == nil {
			t.Error("the flow passes a firewall rule that is more than a second old")
		}
	})
}

func TestSmallerMTUReachesOpenFlows(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		s.pod.ServeUDP(s.server, "pod")
		s.open()
		conn := s.client.Connect("udp", s.vip)
		large := strings.Repeat("x", 1400)
		for range 5 {
			conn.Echo(large)
		}
		s.must(s.node.Links().LinkSetMTU(s.node.Link("pod"), 1300))
		s.must(s.pod.Links().LinkSetMTU(s.pod.Link("eth0"), 1300))
		for began := time.Now(); time.Since(began) < 5*time.Second; {
			if _, err := conn.TryFor(large, 100*time.Millisecond); errors.Is(err, unix.EMSGSIZE) {
				// The cache's state for a flow lasts a second, and may be that of the rejected packet.
				time.Sleep(1100 * time.Millisecond)
				s.wantNoLoss(conn)
				return
			}
		}
		t.Error("the client has not learned the MTU")
	})
}

func TestUnrepeatableFlowsAreNotCached(t *testing.T) {
	for _, chain := range []string{"type nat hook postrouting priority 100; masquerade", "type filter hook forward priority 0; ip dscp set cs1"} {
		s := newSite(t, families[0])
		s.chain(chain)
		s.sync(v1alpha1.ReasonFlowCacheAttached)
		s.pod.ServeUDP(s.server, "pod")
		conn := s.client.Connect("udp", s.vip)
		for range 10 {
			conn.Echo("x")
		}
		if requests, replies := s.hits(); requests+replies > 0 {
			t.Errorf("%s: %d requests and %d replies were hits", chain, requests, replies)
		}
	}
}

func TestPodBehindBridge(t *testing.T) {
	forEachFamily(t, func(_ *testing.T, s *site) {
		s.must(s.node.Links().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "cni0"}}))
		s.must(s.node.Links().LinkSetMaster(s.node.Link("pod"), s.node.Link("cni0")))
		s.must(s.node.Links().LinkSetHardwareAddr(s.node.Link("cni0"), net.HardwareAddr{2, 0, 0, 0, 0, 1}))
		s.node.DeleteAddress("pod", s.pods+"1"+s.bits)
		s.node.Up("cni0")
		s.node.Address("cni0", s.pods+"1"+s.bits)
		s.client.Connect("tcp", s.vip)
		s.open()
	})
}

func TestOtherDataPlaneIsNotBypassed(t *testing.T) {
	s := newSite(t, families[0])
	conn := s.open()
	pass := asm.Instructions{asm.Mov.Imm(asm.R0, -1), asm.Return()}
	other, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: pass})
	s.must(err)
	t.Cleanup(func() { s.must(other.Close()) })
	index := s.node.Link("pod").Attrs().Index
	attrs := netlink.FilterAttrs{LinkIndex: index, Parent: netlink.HANDLE_MIN_EGRESS, Priority: 1, Handle: 1, Protocol: unix.ETH_P_ALL}
	filter := &netlink.BpfFilter{FilterAttrs: attrs, Fd: other.FD(), Name: "policy", DirectAction: true}
	s.must(s.node.Links().FilterAdd(filter))
	s.sync(v1alpha1.ReasonOtherDataPlane)
	time.Sleep(1100 * time.Millisecond)
	s.wantCached(conn, false)

	s.must(s.node.Do(func() error { return tcfilter.RemoveAll(t.Context()) }))
	s.must(s.node.Links().FilterDel(filter))
	s.open()

	var attached link.Link
	err = s.node.Do(func() (err error) {
		attached, err = link.AttachTCX(link.TCXOptions{Interface: index, Program: other, Attach: ebpf.AttachTCXIngress})
		return err
	})
	// Linux 6.1 has no tcx.
	if !errors.Is(err, ebpf.ErrNotSupported) {
		s.must(err)
		s.sync(v1alpha1.ReasonOtherDataPlane)
		s.must(attached.Close())
	}
}
