package guard

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// kube-proxy, or what stands in for it, translates the VIPs of some services to their endpoints. It can
// do so with packets that are tracked, and that nothing here has translated.

// leaveToProxy is the rule that passes packets of such services by the chain that it is in.
func (f family) leaveToProxy() rule {
	return rule{"left to the cluster's proxy, IPv" + f.name, concat(f.is(), f.isIn(entrySet("proxied"+f.name)), counter(), accept())}
}

// leaveInternal does the same for the node's own clients, which match own. Where says how they are known.
func (f family) leaveInternal(where string, own []expr.Any) rule {
	return rule{"own left to the cluster's proxy, " + where + ", IPv" + f.name, concat(f.is(), own, f.isIn(entrySet("internal"+f.name)), counter(), accept())}
}

// keepDestination translates a destination to itself, so that nobody else translates it.
func (f family) keepDestination() []expr.Any {
	return []expr.Any{f.address(f.dest), &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.nfproto), RegAddrMin: unix.NFT_REG_1}}
}

// KubeProxyRules returns iptables or nftables, by the rules of kube-proxy that the node has; empty if none are
// found. Its ipvs mode has rules of iptables too. Those of the legacy variant of iptables cannot be seen from here.
func (g Guard) KubeProxyRules() string {
	conn, err := g.connect()
	if err != nil {
		return ""
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		for _, of := range []struct{ mode, table, chain string }{{"nftables", "kube-proxy", "services"}, {"iptables", "nat", "KUBE-SERVICES"}} {
			if _, err := conn.ListChain(&nftables.Table{Name: of.table, Family: family}, of.chain); err == nil {
				return of.mode
			}
		}
	}
	return ""
}
