//go:build kernel

package kernel_test

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// affinityNode is a node with four pods, and a client with 12 addresses per family.
type affinityNode struct {
	t            *testing.T
	client, node *netlab.NS
	hop          *lasthop.LastHop
	// vips maps each client address to the VIP that it connects to.
	vips map[string]string
}

func newAffinityNode(t *testing.T) *affinityNode {
	network := netlab.NewNetwork(t)
	n := &affinityNode{t: t, client: network.Host(), node: network.Host("192.0.2.31/24", "2001:db8::31/64"), vips: map[string]string{}}
	for i := range 12 {
		ip4, ip6 := fmt.Sprintf("192.0.2.%d", 40+i), fmt.Sprintf("2001:db8::%d", 40+i)
		n.client.Address("eth0", ip4+"/24")
		n.client.Address("eth0", ip6+"/64")
		n.vips[ip4], n.vips[ip6] = vip4+":80", "["+vip6+"]:80"
	}
	for _, vip := range []string{vip4, vip6} {
		n.client.Neighbor("eth0", vip, n.node.MAC("eth0"))
	}
	for number := 5; number < 9; number++ {
		ip4, ip6 := podAddresses(2, number)
		routedPod(t, n.node, fmt.Sprintf("veth-%d", number), ip4, ip6).ServeTCP("[::]:8080", fmt.Sprint(number))
	}
	n.restart()
	return n
}

// restart simulates an agent restart.
func (n *affinityNode) restart() { n.hop = &lasthop.LastHop{NetNS: n.node.FD(), Timeout: timeout} }

// scale makes these pods ready, and returns the pod that then answers each client.
func (n *affinityNode) scale(timeout time.Duration, numbers ...int) map[string]string {
	n.t.Helper()
	pods := map[string]int{}
	for _, number := range numbers {
		pods[fmt.Sprint(number)] = number
	}
	hop := lastHop(2, pods)
	for service, backends := range hop.Services {
		slices.SortFunc(backends.Pods, netstate.Backend.Compare)
		backends.Persistence, backends.PersistencePrefix = timeout, uint8(service.Key.Addr.BitLen())
		hop.Services[service] = backends
	}
	if err := n.hop.Set(n.t.Context(), hop); err != nil {
		n.t.Fatal(err)
	}
	awaitCleanup(n.hop)
	answers := map[string]string{}
	for source, vip := range n.vips {
		answer, err := n.client.Request("tcp", source, vip)
		if err != nil {
			n.t.Fatal(err)
		}
		answers[source] = answer
	}
	return answers
}

func distinct(answers map[string]string) []string {
	return slices.Compact(slices.Sorted(maps.Values(answers)))
}

func TestClientsKeepTheirPodWhenANodeGetsMorePods(t *testing.T) {
	n := newAffinityNode(t)
	first := n.scale(time.Hour, 5)
	if diff := cmp.Diff(first, n.scale(time.Hour, 5, 6, 7, 8)); diff != "" {
		t.Errorf("clients moved when pods were added (-before +after):\n%s", diff)
	}
	n.restart()
	if diff := cmp.Diff(first, n.scale(time.Hour, 5, 6, 7, 8)); diff != "" {
		t.Errorf("clients moved when the agent restarted (-before +after):\n%s", diff)
	}
	second := n.scale(time.Hour, 6, 7, 8)
	if got := distinct(second); !slices.Equal(got, []string{"6", "7", "8"}) {
		t.Errorf("after pod 5 left the pods %v answer, want all others", got)
	}
	if diff := cmp.Diff(second, n.scale(time.Hour, 5, 6, 7, 8)); diff != "" {
		t.Errorf("clients moved when pod 5 came back (-before +after):\n%s", diff)
	}
}

func TestNodeAffinityExpires(t *testing.T) {
	n := newAffinityNode(t)
	n.scale(time.Second, 5)
	<-time.After(1500 * time.Millisecond)
	if got := distinct(n.scale(time.Second, 5, 6, 7, 8)); len(got) < 2 {
		t.Errorf("after the timeout only the pods %v answer, want at least two", got)
	}
}

// The rules for this many ports do not fit into one transaction.
func TestANodeForwards1024PortsWithAffinity(t *testing.T) {
	n := newAffinityNode(t)
	web := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip4)}, Protocol: netstate.TCP, Port: 80}
	backends := lastHop(2, map[string]int{"5": 5}).Services[web]
	backends.Persistence, backends.PersistencePrefix = time.Hour, 32
	hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
	for i := range uint16(1024) {
		web.Port = 50000 + i
		hop.Delivered[web], hop.Services[web] = netstate.Present{}, backends
	}
	if err := n.hop.Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
	awaitCleanup(n.hop)
	for _, port := range []string{":50000", ":51023"} {
		if _, err := n.client.Request("tcp", "", vip4+port); err != nil {
			t.Error(err)
		}
	}
}
