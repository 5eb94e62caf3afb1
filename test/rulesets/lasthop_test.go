//go:build kernel

package rulesets

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

func newLastHop(ns *netlab.NS) *lasthop.LastHop {
	return &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
}

func TestUpdatedLastHopEqualsRewritten(t *testing.T) {
	updatedNS, rewrittenNS := netlab.New(t), netlab.New(t)
	rapid.Check(t, func(t *rapid.T) {
		updated, rewritten := connect(t, updatedNS), connect(t, rewrittenNS)
		flush(t, updated)
		hop := newLastHop(updatedNS)
		must(t, hop.Set(t.Context(), drawLastHop(t)))
		for range rapid.IntRange(1, 3).Draw(t, "changes") {
			restart := sometimes(t, "restart")
			if restart {
				hop = newLastHop(updatedNS)
			}
			// Set hides a failed update by replacing the table, which would delete this chain.
			witness := updated.AddChain(&nftables.Chain{
				Name: "witness", Table: &nftables.Table{Name: lasthop.TableName, Family: nftables.TableFamilyINet},
			})
			must(t, updated.Flush())
			want := drawLastHop(t)
			must(t, hop.Set(t.Context(), want))
			if !restart {
				updated.DelChain(witness)
				if err := updated.Flush(); err != nil {
					t.Fatalf("the table was replaced instead of updated: %v", err)
				}
			}

			flush(t, rewritten)
			must(t, newLastHop(rewrittenNS).Set(t.Context(), want))
			if diff := cmp.Diff(lastHopContents(t, rewritten), lastHopContents(t, updated)); diff != "" {
				t.Fatalf("the tables differ (-rewritten +updated):\n%s", diff)
			}
		}
	})
}

// lastHopContents omits empty interval sets, which stay after the last port range is gone.
func lastHopContents(t *rapid.T, conn *nftables.Conn) map[string][]string {
	all := contents(t, conn)
	maps.DeleteFunc(all, func(name string, lines []string) bool {
		return strings.HasPrefix(name, "set ranges-") && len(lines) == 0
	})
	return all
}

// The few cases of a quick property test can miss a particular pair of states.
func TestNewAgentReplacesAnyReplyChains(t *testing.T) {
	ns := netlab.New(t)
	for _, links := range [][]string{{"eth1", "eth2"}, {"eth1"}, {"eth1", "eth2"}, nil} {
		want := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{drawnServices[0]: {}}, Returning: links}
		if err := newLastHop(ns).Set(t.Context(), want); err != nil {
			t.Fatalf("replies through %q: %v", links, err)
		}
	}
}

// drawnServices share VIPs and pods, so that they also share set elements.
var drawnServices = []netstate.ServiceKey{
	{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 100},
	{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.UDP, Port: 200},
	{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.2")}, Protocol: netstate.TCP, Port: 300},
	{Key: netstate.Key{Addr: netip.MustParseAddr("2001:db8::1")}, Protocol: netstate.TCP, Port: 400},
}

// hostFor returns the nth address of a network with the VIP's family.
func hostFor(vip netip.Addr, n int) netip.Addr {
	if vip.Is6() {
		return netip.MustParseAddr(fmt.Sprintf("fd00::%d", n))
	}
	return netip.MustParseAddr(fmt.Sprintf("10.244.0.%d", n))
}

// drawLastHop always delivers the first service, so that the table exists.
func drawLastHop(t *rapid.T) netstate.LastHop {
	hop := netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{},
		Services:  map[netstate.ServiceKey]netstate.Backends{},
		Ports:     netstate.ServicePorts{},
		Tunneled:  map[netip.Addr]uint16{},
		Returning: oneOf(t, "returning", nil, []string{"eth0"}, []string{"eth0", "eth1"}, []string{"eth1", "eth2"}),
		Uplinks:   oneOf(t, "uplinks", nil, []string{"eth0"}, []string{"eth0", "eth1"}),
		Bridged:   oneOf(t, "bridged", nil, []netip.Addr{netip.MustParseAddr("10.244.0.1")}),
	}
	for i, service := range drawnServices {
		if i > 0 && !rapid.Bool().Draw(t, "delivered") {
			continue
		}
		hop.Delivered[service] = netstate.Present{}
		podPort := uint16(8080)
		if sometimes(t, "range") {
			last := service.Port + oneOf[uint16](t, "further ports", 1, 2)
			hop.Ports[service] = []netstate.PortRange{{Protocol: service.Protocol, First: service.Port, Last: last}}
			podPort = 0
		}
		if sometimes(t, "tunneled") {
			hop.Tunneled[service.Key.Addr] = oneOf[uint16](t, "MSS", 1400, 1440)
		}
		if !sometimes(t, "no local pod") {
			hop.Services[service] = drawBackends(t, service.Key.Addr, podPort)
		}
	}
	if rapid.Bool().Draw(t, "egress") {
		hop.Egress = drawEgress(t)
	}
	return hop
}

func drawBackends(t *rapid.T, vip netip.Addr, port uint16) netstate.Backends {
	b := netstate.Backends{Stateless: sometimes(t, "stateless"), OwnReplyMark: oneOf[uint32](t, "own mark", 0, netstate.ReplyMark)}
	b.VIPReplyMark = oneOf[uint32](t, "VIP mark", 0, netstate.ReplyMark|1)
	for _, n := range oneOf(t, "pods", []int{1}, []int{2}, []int{1, 2}, []int{2, 3}) {
		b.Pods = append(b.Pods, netstate.Backend{Addr: hostFor(vip, n), Port: port, Weight: oneOf[uint32](t, "weight", 1, 2)})
	}
	if sometimes(t, "persistent") {
		b.Persistence = oneOf(t, "persistence", time.Minute, time.Hour)
		b.PersistencePrefix = uint8(vip.BitLen())
	}
	if sometimes(t, "node") {
		b.Node = true
		b.Pods = b.Pods[:1]
	}
	if sometimes(t, "diverted") {
		b.Diverted = true
		b.LeftToProxy = sometimes(t, "left to the proxy")
		b.Remote = oneOf(t, "remote", nil, []netstate.Backend{{Addr: hostFor(vip, 9), Port: port, Weight: 1}})
	}
	if sometimes(t, "masqueraded") {
		b.Masqueraded = []netip.Addr{b.Pods[0].Addr}
	}
	if sometimes(t, "second interface") {
		clients := netip.PrefixFrom(vip, oneOf(t, "clients", 0, 24)).Masked()
		b.Bypasses = []netstate.Bypass{{Pod: b.Pods[0].Addr, Clients: clients, Source: oneOf(t, "source", netip.Addr{}, netstate.DeliveryAddress(vip))}}
	}
	if sometimes(t, "refused") {
		b.Refused = clientRanges(vip, oneOf(t, "ranges", 1, 5, 6))
	}
	return b
}

func drawEgress(t *rapid.T) netstate.Egress {
	// Two of the VIPs also have a service.
	vip := netip.MustParseAddr(oneOf(t, "egress VIP", "192.0.2.1", "192.0.2.3", "2001:db8::1"))
	source := netstate.EgressSource{
		Ports:  netstate.SourcePorts{First: 20000, Last: oneOf[uint16](t, "last port", 20100, 20200)},
		Former: oneOf(t, "former ports", nil, []netstate.SourcePorts{{First: 20300, Last: 20400}}),
		Mark:   oneOf[uint32](t, "egress mark", 0, netstate.ReplyMark),
	}
	e := netstate.Egress{
		Sources:  map[netip.Addr]netstate.EgressSource{vip: source},
		Pods:     map[netip.Addr]netip.Addr{hostFor(vip, oneOf(t, "selected pod", 1, 2)): vip},
		Internal: oneOf(t, "internal", nil, []netip.Addr{hostFor(vip, 10)}),
		Known:    oneOf(t, "known", nil, []netip.Addr{hostFor(vip, 11)}),
	}
	if sometimes(t, "finishing") {
		e.Finishing = map[netip.Addr]netip.Addr{hostFor(vip, oneOf(t, "finishing pod", 2, 3)): vip}
	}
	if sometimes(t, "pod network") {
		e.PodNetworks = netstate.AddrRanges{{First: hostFor(vip, 1), Last: hostFor(vip, 99)}}
	}
	return e
}
