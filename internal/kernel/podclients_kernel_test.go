//go:build kernel

package kernel_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// masquerade adds Flannel's rules, which masquerade traffic from pods to anything but pods.
func masquerade(t *testing.T, node *netlab.NS) {
	t.Helper()
	conn := dialNFT(t, node)
	for _, f := range []struct {
		family       nftables.TableFamily
		source, dest uint32
		pods         []byte
	}{
		{nftables.TableFamilyIPv4, 12, 16, []byte{10, 244}},
		{nftables.TableFamilyIPv6, 8, 24, []byte{0xfd, 0x00, 0x00, 0x10, 0x02, 0x44}},
	} {
		table := conn.AddTable(&nftables.Table{Name: "plugin", Family: f.family})
		chain := conn.AddChain(&nftables.Chain{
			Table: table, Name: "postrouting", Type: nftables.ChainTypeNAT,
			Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource,
		})
		isPod := func(offset uint32) []expr.Any {
			return []expr.Any{
				&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(len(f.pods)), DestRegister: 1},
				&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: f.pods},
			}
		}
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(
			append(isPod(f.source), isPod(f.dest)...), &expr.Verdict{Kind: expr.VerdictReturn},
		)})
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(isPod(f.source), &expr.Masq{})})
	}
	flush(t, conn)
}

// webAndEcho has services on ports 80 and 7 of both VIPs.
var webAndEcho = echoes + `
guard TCP 192.0.2.100:80
service TCP 192.0.2.100:80 rr
destination TCP 192.0.2.100:80 192.0.2.21:80 DR weight 1
destination TCP 192.0.2.100:80 192.0.2.22:80 DR weight 1
guard TCP [2001:db8::100]:80
service TCP [2001:db8::100]:80 rr
destination TCP [2001:db8::100]:80 [2001:db8::21]:80 DR weight 1
destination TCP [2001:db8::100]:80 [2001:db8::22]:80 DR weight 1
`

const masquerades = "the plugin masquerades"

// forwardOtherVIPs makes a node forward unrelated VIPs to a pod.
func forwardOtherVIPs(t *testing.T, node *netlab.NS, pods ...string) {
	t.Helper()
	hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
	for i, vip := range []string{"192.0.2.200", "2001:db8::200"} {
		service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: netstate.TCP, Port: 80}
		hop.Delivered[service] = netstate.Present{}
		hop.Services[service] = netstate.Backends{Pods: []netstate.Backend{{Addr: netip.MustParseAddr(pods[i]), Port: 80, Weight: 1}}}
	}
	if err := (&lasthop.LastHop{NetNS: node.FD(), Timeout: timeout}).Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
}

// Each of two directors, one active and one standby, has a routed pod. Both also have hostPort
// rules and a firewall that drops INVALID packets.
func TestEveryNodesOwnPodsReachTheVIP(t *testing.T) {
	for name, prepareNode := range map[string]func(*pair, *netlab.NS, string, string){
		masquerades: func(_ *pair, node *netlab.NS, _, _ string) { masquerade(t, node) },
		"the servers have routes to the pods": func(p *pair, node *netlab.NS, ip4, ip6 string) {
			for pod, family := range map[string]int{ip4 + "/32": unix.AF_INET, ip6 + "/128": unix.AF_INET6} {
				dst, err := netlink.ParseIPNet(pod)
				if err != nil {
					t.Fatal(err)
				}
				for _, server := range p.servers {
					route := &netlink.Route{Dst: dst, Gw: node.Addresses("eth0", family)[0].IP}
					if err := server.Links().RouteAdd(route); err != nil {
						t.Fatal(err)
					}
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			reconcile(t, p.kernel, kerneltest.Parse(t, webAndEcho))
			reconcile(t, p.otherKernel, kerneltest.Parse(t, strings.ReplaceAll(webAndEcho, "src 192.0.2.2", "src "+other4)))
			for i, node := range []*netlab.NS{p.director, p.other} {
				role := []string{"active", "standby"}[i]
				ip4, ip6 := []string{"10.244.1.5", "10.244.2.5"}[i], []string{"fd00:10:244::1:5", "fd00:10:244::2:5"}[i]
				pod := routedPod(t, node, "veth-client", ip4, ip6)
				prepareNode(&p, node, ip4, ip6)
				redirectPort80(t, node)
				forwardOtherVIPs(t, node, ip4, ip6)
				dropped := dropInvalid(t, node)
				for vip, server := range map[string]string{vip4: "192.0.2.21", vip6: "2001:db8::21"} {
					if _, err := pod.Request("tcp", "", netip.AddrPortFrom(netip.MustParseAddr(server), 80).String()); err != nil {
						t.Fatalf("%s: the server itself does not answer: %v", role, err)
					}
					address := netip.MustParseAddr(vip)
					for range 2 {
						answer, err := pod.Request("tcp", "", netip.AddrPortFrom(address, 80).String())
						if err != nil || !strings.HasPrefix(answer, "s") {
							t.Errorf("%s: %s answers %q, %v", role, vip, answer, err)
						}
					}
					conn, err := pod.ConnectFrom(0, "tcp", netip.AddrPortFrom(address, 7).String(), timeout)
					if err != nil {
						t.Errorf("%s: %v", role, err)
						continue
					}
					for range 3 {
						conn.Echo("from a pod")
					}
				}
				if name == masquerades {
					// This process uses an address other than the uplink's.
					for source, vip := range map[string]string{podGate4: vip4, podGate6: vip6} {
						if _, err := node.Request("tcp", source, netip.AddrPortFrom(netip.MustParseAddr(vip), 80).String()); err != nil {
							t.Errorf("%s: a process with the address %s: %v", role, source, err)
						}
					}
				}
				if n := dropped(); n > 0 {
					t.Errorf("%s: the firewall dropped %d packets", role, n)
				}
			}
		})
	}
}

// The real server is behind another interface of the client's own node.
func TestAPodReachesAPodOfTheSameNodeThroughTheVIP(t *testing.T) {
	l := newLab(t)
	l.podOn("veth-pod")
	client := routedPod(t, l.director, "veth-client", "10.244.0.6", "fd00:10:244::6")
	masquerade(t, l.director)
	l.program(withPod, webPod)
	dropped := dropInvalid(t, l.director)
	for _, address := range families {
		wantCounts(t, count(t, client, "tcp", address, 2), map[string]int{"pod": 2})
		wantCounts(t, count(t, l.client, "tcp", address, 2), map[string]int{"pod": 2})
	}
	if n := dropped(); n > 0 {
		t.Errorf("the firewall dropped %d packets", n)
	}
}
