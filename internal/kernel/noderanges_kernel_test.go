//go:build kernel

package kernel_test

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// rangeNode is a node with the pods a and b, and a client that sends to it as a director would.
type rangeNode struct {
	t            *testing.T
	node, client *netlab.NS
	hop          *lasthop.LastHop
	vip          netip.Addr
	a, b         netstate.Backend
}

// onRangeNodes runs a test for each family. Pods answer with their name and port, and echo on 5050.
func onRangeNodes(t *testing.T, test func(*testing.T, *rangeNode)) {
	for family, vip := range []string{vip4, vip6} {
		t.Run(vip, func(t *testing.T) {
			lan := netlab.NewNetwork(t)
			r := &rangeNode{
				t: t, vip: netip.MustParseAddr(vip), node: lan.Host("192.0.2.31/24", "2001:db8::31/64"), client: lan.Host(client4+"/24", "2001:db8::10/64"),
			}
			r.client.Neighbor("eth0", vip, r.node.MAC("eth0"))
			r.hop = &lasthop.LastHop{NetNS: r.node.FD(), Timeout: timeout}
			for i, backend := range []*netstate.Backend{&r.a, &r.b} {
				name := "ab"[i : i+1]
				ip4, ip6 := podAddresses(0, 5+i)
				pod := routedPod(t, r.node, "veth-"+name, ip4, ip6)
				*backend = netstate.Backend{Addr: netip.MustParseAddr([]string{ip4, ip6}[family]), Weight: 1}
				for _, port := range []uint16{21, 5000, 5100, 5101, 65535} {
					address := netip.AddrPortFrom(backend.Addr, port).String()
					pod.ServeTCP(address, fmt.Sprint(name, port))
					pod.ServeUDP(address, fmt.Sprint(name, port))
				}
				pod.ServeEcho("[::]:5050")
			}
			test(t, r)
		})
	}
}

func tcpPorts(first, last uint16) netstate.PortRange {
	return netstate.PortRange{Protocol: netstate.TCP, First: first, Last: last}
}

func udpPorts(first, last uint16) netstate.PortRange {
	return netstate.PortRange{Protocol: netstate.UDP, First: first, Last: last}
}

func (r *rangeNode) key(ports netstate.PortRange) netstate.ServiceKey {
	return netstate.ServiceKey{Key: netstate.Key{Addr: r.vip}, Protocol: ports.Protocol, Port: ports.First}
}

func (r *rangeNode) at(port uint16) string { return netip.AddrPortFrom(r.vip, port).String() }

func (r *rangeNode) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// set makes the ports the node's only service.
func (r *rangeNode) set(backends netstate.Backends, ports ...netstate.PortRange) {
	r.t.Helper()
	key := r.key(ports[0])
	r.must(r.hop.Set(r.t.Context(), netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{key: {}}, Services: map[netstate.ServiceKey]netstate.Backends{key: backends},
		Ports: netstate.ServicePorts{key: ports},
	}))
	awaitCleanup(r.hop)
}

func (r *rangeNode) want(pod, network string, ports ...uint16) {
	r.t.Helper()
	for _, port := range ports {
		if got, err := r.client.Request(network, "", r.at(port)); got != fmt.Sprint(pod, port) {
			r.t.Fatalf("%s port %d: got %q, %v, want pod %s on the same port", network, port, got, err, pod)
		}
	}
}

func backendsOf(pods ...netstate.Backend) netstate.Backends { return netstate.Backends{Pods: pods} }

func TestNodeRangesFollowEdits(t *testing.T) {
	onRangeNodes(t, func(t *testing.T, r *rangeNode) {
		conn, err := nftables.New(nftables.WithNetNSFd(r.node.FD()))
		r.must(err)
		table := &nftables.Table{Name: "lvs-operator-pods", Family: nftables.TableFamilyINet}
		rules := func() int {
			all, err := conn.GetRules(table, &nftables.Chain{Name: "deliver-out"})
			r.must(err)
			return len(all)
		}
		r.set(backendsOf(r.a), tcpPorts(5000, 5000), tcpPorts(5100, 5100))
		withoutRanges := rules()
		// After a failed update the table would be rewritten without this chain.
		conn.AddChain(&nftables.Chain{Table: table, Name: "marker"})
		r.must(conn.Flush())

		r.set(backendsOf(r.b), tcpPorts(21, 21), tcpPorts(5100, 5100))
		r.want("b", "tcp", 21, 5100)
		r.set(backendsOf(r.a, r.b), tcpPorts(5000, 5100))
		r.want("a", "tcp", 5000)
		r.want("b", "tcp", 5100)
		r.must(errors.Join(r.client.Refused("tcp", r.at(5101)), r.client.Refused("udp", r.at(5000))))
		open := r.client.Connect("tcp", r.at(5050))
		r.set(backendsOf(r.a), tcpPorts(5000, 5101))
		r.want("a", "tcp", 5101)
		r.set(backendsOf(r.b), tcpPorts(21, 21), tcpPorts(5000, 5101))
		r.want("b", "tcp", 21, 5101)
		r.set(backendsOf(r.a), tcpPorts(1, 65535), udpPorts(1, 65535))
		r.want("a", "tcp", 21, 65535)
		r.want("a", "udp", 21, 65535)
		open.Echo("still open")
		withRanges := rules()
		r.set(backendsOf(r.a), tcpPorts(21, 21), udpPorts(21, 21))
		if got := rules(); got != withoutRanges || got >= withRanges {
			t.Errorf("%d rules after the last range, want %d, and fewer than the %d with ranges", got, withoutRanges, withRanges)
		}
		r.set(backendsOf(r.b), tcpPorts(5000, 5100))
		r.want("b", "tcp", 5100)
		if _, err := conn.ListChain(table, "marker"); err != nil {
			t.Errorf("the table was rewritten: %v", err)
		}
	})
}

func TestNodeRangesSharePersistenceAndFailures(t *testing.T) {
	onRangeNodes(t, func(t *testing.T, r *rangeNode) {
		ports := []netstate.PortRange{tcpPorts(21, 21), tcpPorts(5000, 5100), udpPorts(5000, 5100)}
		backends := netstate.Backends{Persistence: time.Hour, PersistencePrefix: uint8(r.vip.BitLen())}
		// The hash prefers one of the pods, so only the recorded affinity passes both rounds.
		for i, first := range []netstate.Backend{r.b, r.a} {
			name := "ba"[i : i+1]
			backends.Pods = []netstate.Backend{first}
			r.set(backends, ports...)
			r.want(name, "tcp", 21)
			backends.Pods = []netstate.Backend{r.a, r.b}
			r.set(backends, ports...)
			r.want(name, "tcp", 5000, 5100)
			r.want(name, "udp", 5000, 5100)
		}
		open, flow := r.client.Connect("tcp", r.at(5050)), r.client.Connect("udp", r.at(5100))
		open.Echo("hello")
		flow.Echo("hello")
		backends.Pods, backends.Failed = []netstate.Backend{r.b}, []netip.Addr{r.a.Addr}
		r.set(backends, ports...)
		if got := flow.Echo("hello"); got != "b5100" {
			t.Errorf("the UDP flow reaches %s after pod a failed, want b5100", got)
		}
		if _, err := open.Try("hello"); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("the connection to the failed pod got %v, want a reset", err)
		}

		backends.Diverted, backends.Remote = true, []netstate.Backend{r.a}
		r.set(backends, ports...)
		r.want("b", "tcp", 5100)
		if got, err := r.node.Request("tcp", "", r.at(5100)); got != "a5100" {
			t.Errorf("a diverted process got %q, %v, want a5100", got, err)
		}

		lan := netip.PrefixFrom(r.vip, 24).Masked().Addr()
		backends.Refused = []netstate.ClientRange{netstate.NewClientRange(lan, r.vip)}
		r.set(backends, ports...)
		r.must(r.client.Refused("tcp", r.at(5100)))
	})
}

func TestNodeRangesAreCounted(t *testing.T) {
	onRangeNodes(t, func(t *testing.T, r *rangeNode) {
		r.set(backendsOf(r.a), udpPorts(21, 21), udpPorts(5000, 5101))
		counters := lasthop.Counters{NetNS: r.node.FD(), Timeout: timeout}
		single := netstate.DestinationKey{Service: r.key(udpPorts(21, 21)), Addr: r.a.Addr, Port: 21}
		ranged := netstate.DestinationKey{Service: r.key(udpPorts(5000, 5000)), Addr: r.a.Addr, Port: 5000}
		for i, step := range []struct {
			last           uint16
			packets, flows uint64
		}{{5000, 1, 1}, {5100, 2, 4}, {5100, 4, 6}, {5101, 3, 12}, {5000, 1, 5}} {
			ports := netstate.ServicePorts{ranged.Service: {udpPorts(5000, step.last)}}
			r.must(counters.Set([]netstate.DestinationKey{single, ranged}, ports))
			for _, port := range []uint16{21, 5000, 5100, 5101} {
				conn, err := r.client.ConnectFrom(0, "udp", r.at(port), timeout)
				r.must(err)
				conn.Echo("hello")
			}
			all, err := counters.Read()
			r.must(err)
			flows, err := counters.Connections(ports)
			r.must(err)
			for key, want := range map[netstate.DestinationKey]uint64{single: uint64(i + 1), ranged: step.packets} {
				if got := all[key]; got.Connections != want || got.Received.Packets != want || got.Sent.Packets != want {
					t.Errorf("step %d: port %d counted %+v and sent %+v, want %d of each", i, key.Port, got, got.Sent, want)
				}
			}
			if got := uint64(flows[ranged].Inactive); got != step.flows {
				t.Errorf("step %d: %d flows, want %d", i, got, step.flows)
			}
		}
	})
}

func TestNodeRangesThroughTunnel(t *testing.T) {
	r := newRemote(t)
	ip4, ip6 := podAddresses(2, 5)
	r.pod.ServeEcho("[::]:7")
	sizes, err := r.tunnels.Prepare(t.Context(), []netip.Addr{netip.MustParseAddr(vip4), netip.MustParseAddr(vip6)}, r.directors)
	for vip, pod := range map[string]string{vip4: ip4, vip6: ip6} {
		node := rangeNode{t: t, vip: netip.MustParseAddr(vip)}
		key, addr := node.key(tcpPorts(1, 100)), netip.MustParseAddr(pod)
		hop := netstate.LastHop{
			Delivered: map[netstate.ServiceKey]netstate.Present{key: {}}, Ports: netstate.ServicePorts{key: {tcpPorts(1, 100)}}, Tunneled: sizes,
			Services: map[netstate.ServiceKey]netstate.Backends{key: backendsOf(netstate.Backend{Addr: addr, Weight: 1})},
		}
		node.must(errors.Join(err, r.hop.Set(t.Context(), hop)))
		open := r.client.Connect("tcp", node.at(7))
		node.must(open.EchoMany(100_000))
		hop.Services = map[netstate.ServiceKey]netstate.Backends{key: {Pods: hop.Services[key].Pods, Failed: []netip.Addr{addr}}}
		node.must(r.hop.Set(t.Context(), hop))
		awaitCleanup(r.hop)
		if _, err := open.Try("hello"); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: the connection to the failed pod got %v, want a reset", vip, err)
		}
	}
}
