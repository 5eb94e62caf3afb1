package guard

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// kube-proxy, or what stands in for it, translates the VIPs of some services to their endpoints. It can
// do so with packets that are tracked, and that nothing here has translated.

// leaveToProxy is the rule that passes packets of such services by the chain that it is in.
func leaveToProxy(f nft.Family) nft.Rule {
	return nft.Rule{Comment: "left to the cluster's proxy, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsIn(entrySet("proxied"+f.Name)), nft.Counter(), nft.Accept())}
}

// leaveInternal does the same for the node's own clients, which match own. Where says how they are known.
func leaveInternal(f nft.Family, where string, own []expr.Any) nft.Rule {
	return nft.Rule{Comment: "own left to the cluster's proxy, " + where + ", IPv" + f.Name, Exprs: nft.Concat(f.Is(), own, f.IsIn(entrySet("internal"+f.Name)), nft.Counter(), nft.Accept())}
}

// KubeProxyRules returns iptables or nftables, by the rules of kube-proxy that the node has; empty if none are
// found. Its ipvs mode has rules of iptables too. Those of the legacy variant of iptables cannot be seen from here.
func (g Guard) KubeProxyRules() string {
	conn, err := g.namespace().Connect()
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
