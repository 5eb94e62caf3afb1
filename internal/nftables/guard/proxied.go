package guard

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// For some services, kube-proxy or its replacement translates the VIP to an endpoint. That works
// only for packets that are tracked and that the guard has not translated.

// acceptProxied returns the rule that exempts such services from the rest of a chain.
func acceptProxied(f nft.Family) nft.Rule {
	return f.Rule("left to the cluster's proxy", f.Service().In("proxied"+f.Version), nft.Counter(), nft.Accept())
}

// acceptInternal does the same only for local clients, which localClients matches. where describes
// that match in the rule's comment.
func acceptInternal(f nft.Family, where string, localClients nft.Expr) nft.Rule {
	return f.Rule("local clients left to the cluster's proxy, "+where, localClients,
		f.Service().In("internal"+f.Version), nft.Counter(), nft.Accept())
}

// KubeProxyRules returns "iptables" or "nftables", depending on which kube-proxy rules the node
// has, or "" if it finds none. The ipvs mode also has iptables rules. Rules of iptables-legacy are
// not detected.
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
