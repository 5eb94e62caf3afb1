//go:build kernel

package lasthop_test

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const workerVIP, workerIP, workerPod = "192.0.2.100", "192.0.2.2", "10.244.0.5"

// worker is a node with one pod. Its neighbor stands for a director: it has the VIP, or else routes it to the node.
type worker struct {
	node, neighbor, pod *netlab.NS
	hop                 *lasthop.LastHop
}

func newWorker(t *testing.T) worker {
	lan, pods := netlab.NewNetwork(t), netlab.NewNetwork(t)
	w := worker{node: lan.Host(workerIP + "/24"), neighbor: lan.Host("192.0.2.1/24"), pod: pods.Host(workerPod + "/24")}
	pods.Attach(w.node, "pods", "10.244.0.1/24")
	w.pod.Gateway("10.244.0.1")
	for _, ns := range []*netlab.NS{w.node, w.neighbor} {
		ns.SetSysctl("ipv4/ip_forward", "1")
	}
	w.node.Neighbor("eth0", workerVIP, w.neighbor.MAC("eth0"))
	if err := w.neighbor.Links().RouteAdd(&netlink.Route{Dst: netlink.NewIPNet(net.ParseIP(workerVIP)), Gw: net.ParseIP(workerIP)}); err != nil {
		t.Fatal(err)
	}
	w.hop = &lasthop.LastHop{NetNS: w.node.FD(), Timeout: time.Minute}
	return w
}

func (w worker) set(t *testing.T, protocol netstate.Protocol, pod string, failed ...netip.Addr) {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(workerVIP)}, Protocol: protocol, Port: 80}
	want := netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}, Uplinks: []string{"eth0"}, Own: []netip.Addr{netip.MustParseAddr(workerIP)},
	}
	if pod != "" {
		pods := []netstate.Backend{{Addr: netip.MustParseAddr(pod), Port: 80, Weight: 1}}
		want.Services = map[netstate.ServiceKey]netstate.Backends{service: {Pods: pods, Failed: failed}}
	}
	setAndWait(t, w.hop, want)
}

func dialVIP(t *testing.T, from *netlab.NS, protocol string) (conn net.Conn) {
	if err := from.Do(func() (err error) {
		conn, err = net.DialTimeout(protocol, workerVIP+":80", time.Minute)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestUDPFlowThroughDirectorMovesOnlyWhenItReturns(t *testing.T) {
	w := newWorker(t)
	var following sync.WaitGroup
	following.Go(func() { w.hop.FollowReturned(t.Context(), slog.Default()) })
	t.Cleanup(following.Wait)
	w.neighbor.Address("lo", workerVIP+"/32")
	w.neighbor.ServeUDP(workerVIP+":80", "remote")
	w.pod.ServeUDP(workerPod+":80", "local")
	w.set(t, netstate.UDP, "")
	conn := dialVIP(t, w.node, "udp")
	await := func(server string) {
		t.Helper()
		answer := make([]byte, 64)
		for range 100 {
			_, _ = conn.Write([]byte("x"))
			_ = conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
			if n, _ := conn.Read(answer); strings.HasPrefix(string(answer[:n]), server) {
				return
			}
		}
		t.Fatalf("the %s server does not answer", server)
	}
	await("remote")
	w.set(t, netstate.UDP, workerPod)
	await("remote")

	filter := nft.ChainSpec{Name: "filter", Hook: nftables.ChainHookPrerouting, Priority: -300}
	firewall := &nftables.Table{Name: "firewall", Family: nftables.TableFamilyINet}
	rules := nft.NewTable(firewall)
	rules.AddChain(firewall, filter, nft.NewRule("reverse path", nft.SourceIsLocal(), nft.Drop()))
	if err := (nft.Namespace{NetNS: w.node.FD(), Timeout: time.Minute}).Ensure(rules); err != nil {
		t.Fatal(err)
	}
	w.neighbor.DeleteAddress("lo", workerVIP+"/32")
	await("local")
	w.set(t, netstate.UDP, "")
}

// Conntrack takes such a FIN for invalid, like a stray segment of a working connection.
func TestFINToFailedPodGetsReset(t *testing.T) {
	for _, fromNode := range []bool{false, true} {
		w := newWorker(t)
		w.pod.ServeEcho(workerPod + ":80")
		w.set(t, netstate.TCP, workerPod)
		client := w.neighbor
		if fromNode {
			client = w.node
			w.neighbor.Address("lo", workerVIP+"/32")
		}
		conn := dialVIP(t, client, "tcp")
		w.set(t, netstate.TCP, "10.244.0.6", netip.MustParseAddr(workerPod))
		_ = conn.(*net.TCPConn).CloseWrite()
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("a client (on the node: %t) gets %v, want a reset", fromNode, err)
		}
	}
}

// The set of invalid segments is small, and a full one lets a stray segment reset a working connection.
func TestResetsAreNotRecordedAsInvalidSegments(t *testing.T) {
	w := newWorker(t)
	w.set(t, netstate.TCP, workerPod)
	const finAck, reset = 0x11, 0x04
	err := w.neighbor.Do(func() error {
		conn, err := net.Dial("ip4:tcp", workerVIP)
		if err != nil {
			return err
		}
		for i, flags := range []byte{reset, reset, finAck} {
			segment := [20]byte{0: 0xc0, 1: byte(i), 3: 80, 12: 5 << 4, 13: flags}
			_, sendErr := conn.Write(segment[:])
			err = errors.Join(err, sendErr)
		}
		return errors.Join(err, conn.Close())
	})
	if err := errors.Join(err, w.neighbor.Ping(workerIP)); err != nil {
		t.Fatal(err)
	}
	table := &nftables.Table{Name: "lvs-operator-pods", Family: nftables.TableFamilyINet}
	recorded, err := (&nftables.Conn{NetNS: w.node.FD()}).GetSetElements(nft.InvalidSegmentSet(table).Set)
	if err != nil || len(recorded) != 1 {
		t.Errorf("the node has recorded %d segments (%v), want only the FIN", len(recorded), err)
	}
}

func TestEgressProbeIgnoresOnlyDeadDirectors(t *testing.T) {
	w := newWorker(t)
	vip, ports := netip.MustParseAddr(workerVIP), netstate.SourcePorts{First: 4096, Last: 65535}
	w.node.Address("lo", workerVIP+"/32")
	if err := w.node.Ping("192.0.2.1"); err != nil {
		t.Fatal(err)
	}
	setAndWait(t, w.hop, netstate.LastHop{Egress: netstate.Egress{Sources: map[netip.Addr]netstate.EgressSource{vip: {Ports: ports}}}})
	for _, tc := range []struct {
		director, forwards string
		want               bool
	}{{"192.0.2.1", "0", false}, {"192.0.2.1", "1", true}, {"192.0.2.9", "0", true}} {
		w.neighbor.SetSysctl("ipv4/ip_forward", tc.forwards)
		via := func(netip.Addr) []netip.Addr { return []netip.Addr{netip.MustParseAddr(tc.director)} }
		var returned map[netip.Addr]bool
		err := w.node.Do(func() (err error) {
			returned, err = w.hop.ProbeEgress(t.Context(), map[netip.Addr]netstate.SourcePorts{vip: ports}, via)
			return err
		})
		if err != nil || returned[vip] != tc.want {
			t.Errorf("%+v: returned = %t with the error %v", tc, returned[vip], err)
		}
	}
}
