//go:build kernel

package kernel_test

import (
	"net/netip"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// proxyVIPs simulates kube-proxy: it DNATs tracked packets for the VIPs to a new pod of the node.
func proxyVIPs(t *testing.T, ns *netlab.NS, node int) {
	t.Helper()
	ip4, ip6 := podAddresses(node, 9)
	routedPod(t, ns, "veth-proxied", ip4, ip6).ServeTCP("[::]:30080", "kube-proxy")
	conn := dialNFT(t, ns)
	for i, of := range []struct {
		family nftables.TableFamily
		offset uint32
		vip    string
	}{{nftables.TableFamilyIPv4, 16, vip4}, {nftables.TableFamilyIPv6, 24, vip6}} {
		table, vip := conn.AddTable(&nftables.Table{Name: "kube-proxy", Family: of.family}), netip.MustParseAddr(of.vip).AsSlice()
		for name, hook := range map[string]*nftables.ChainHook{"services": nftables.ChainHookPrerouting, "output": nftables.ChainHookOutput} {
			chain := conn.AddChain(&nftables.Chain{Table: table, Name: name, Type: nftables.ChainTypeNAT, Hooknum: hook, Priority: nftables.ChainPriorityNATDest})
			conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
				&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: of.offset, Len: uint32(len(vip)), DestRegister: unix.NFT_REG_1},
				&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: vip},
				&expr.Immediate{Register: unix.NFT_REG_1, Data: netip.MustParseAddr([]string{ip4, ip6}[i]).AsSlice()},
				&expr.Immediate{Register: unix.NFT_REG_2, Data: binaryutil.BigEndian.PutUint16(30080)},
				&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(of.family), RegAddrMin: unix.NFT_REG_1, RegProtoMin: unix.NFT_REG_2},
			}})
		}
	}
	flush(t, conn)
}

// newProxiedCluster returns a cluster in which kube-proxy handles the internal clients of the VIPs.
func newProxiedCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	for i, node := range c.nodes {
		proxyVIPs(t, node, i)
	}
	internal := ""
	for port := range ports {
		for _, vip := range []string{vip4, vip6} {
			internal += "guard internal TCP " + netip.AddrPortFrom(netip.MustParseAddr(vip), port).String() + "\n"
		}
	}
	for i, k := range c.kernels {
		reconcile(t, k, kerneltest.Parse(t, c.services(i)+internal))
	}
	return c
}

func TestKubeProxyHandlesOnlyInternalClients(t *testing.T) {
	c := newProxiedCluster(t)
	if facts, err := c.kernels[0].Facts(t.Context()); err != nil || facts.KubeProxyRules != "nftables" {
		t.Errorf("kube-proxy's rules are %q (%v), want nftables", facts.KubeProxyRules, err)
	}
	for _, address := range families {
		if got := count(t, c.client, "tcp", address, 8); len(got) != len(c.pods) || got["kube-proxy"] > 0 {
			t.Errorf("%v answer a client outside at %s, want all pods", got, address)
		}
	}
	c.deliver(0, nil)
	for _, address := range families {
		for _, client := range []*netlab.NS{c.nodes[0], c.pods["d1"]} {
			wantCounts(t, count(t, client, "tcp", address, 4), map[string]int{"kube-proxy": 4})
		}
	}
}

// A director with local pods tracks the connections that another director relays to it.
func TestKubeProxyTakesNoOpenConnectionInAHandover(t *testing.T) {
	newProxiedCluster(t).wantHandoversUnnoticed()
}
