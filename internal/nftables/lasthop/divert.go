package lasthop

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A node whose pods are all unready still accepts what directors send, because directors may see
// the change later than the agent. The node's own clients must not reach these pods, so they are
// diverted to a second chain of the service.

// hopDiverted leads from such services to their second chains.
func hopDiverted(f nft.Family) *nftables.Set {
	s := hopSet(f, "diverted", nft.ServiceType(f.AddressType))
	s.IsMap, s.DataType = true, nftables.TypeVerdict
	return s
}

// hopRemote holds the pods of other nodes that clients are diverted to.
func hopRemote(f nft.Family) *nftables.Set { return hopSet(f, "remote", f.AddressType) }

// hopBridged holds netstate.LastHop.Bridged.
func hopBridged(f nft.Family) *nftables.Set { return hopSet(f, "bridged", f.AddressType) }

// hopMasqueraded holds netstate.Backends.Masqueraded of all services.
func hopMasqueraded(f nft.Family) *nftables.Set { return hopSet(f, "masqueraded", f.AddressType) }

func divertChain(service netstate.ServiceKey) *nftables.Chain {
	chain := serviceChain(service)
	chain.Name += "-diverted"
	return chain
}

// writeDiversion queues the chain for the node's own clients.
func (t *hopWriter) writeDiversion(service netstate.ServiceKey, backends netstate.Backends) error {
	f, chain := nft.FamilyOf(service.Key.Addr), divertChain(service)
	t.beginChain(chain, f.Refuse(backends.Refused))
	if len(backends.Remote) == 0 {
		t.addRule(chain, f.KeepDestination())
		return nil
	}
	backends.Pods = backends.Remote
	t.addRule(chain, setConnectionMark(masqueradeMark))
	return t.writeChoice(chain, f, backends, slotsOf(backends))
}

// divertPods returns the prerouting rules that divert the node's pods.
func divertPods(f nft.Family) []nft.Rule {
	divert := toChain(f, hopDiverted(f))
	return []nft.Rule{
		{Comment: "divert bridged pods, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.InterfaceIsNot(netstate.OwnPodsEnd), isBridged(f), divert)},
		{Comment: "divert routed pods, IPv" + f.Name, Exprs: nft.Concat(
			f.Is(), nft.InterfaceIsNot(netstate.OwnPodsEnd), negate(nft.IsFromDirector()), negate(comesByTunnel(f)), negate(leavesWhereItCame()), divert,
		)},
	}
}

// divertProcesses returns the output rule that diverts the node's processes.
func divertProcesses(f nft.Family) nft.Rule {
	return nft.Rule{Comment: "divert processes, IPv" + f.Name, Exprs: nft.Concat(f.Is(), toChain(f, hopDiverted(f)))}
}

// isBridged matches packets from the node's pods on the directors' network.
func isBridged(f nft.Family) []expr.Any {
	return []expr.Any{f.Address(f.Source), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: hopBridged(f).Name}}
}

// masqueradeMark is the bit of the connection mark that tells our connections to the pods in
// hopRemote and hopMasqueraded from kube-proxy's. The original destination would tell too, but the
// library can encode that match only in a form on which the nft command aborts.
const masqueradeMark = 0x2000

// masquerades returns the rules that make replies return through the node. A process chose its
// source address for the route to the VIP, which may not suit the route to a remote pod.
func masquerades(f nft.Family) []nft.Rule {
	wasForVIP := nft.ConnectionHas(expr.CtKeyMARK, masqueradeMark)
	goesTo := func(pods *nftables.Set) []expr.Any {
		return []expr.Any{f.Address(f.Dest), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: pods.Name}}
	}
	masquerade := []expr.Any{&expr.Masq{}}
	return []nft.Rule{
		{Comment: "replies would bypass the node, IPv" + f.Name, Exprs: nft.Concat(f.Is(), goesTo(hopMasqueraded(f)), wasForVIP, masquerade)},
		{Comment: "diverted processes, IPv" + f.Name, Exprs: nft.Concat(f.Is(), goesTo(hopRemote(f)), wasForVIP, nft.SourceIsLocal(), masquerade)},
	}
}

// negate inverts the comparison that ends a match.
func negate(match []expr.Any) []expr.Any {
	if last, is := match[len(match)-1].(*expr.Cmp); is {
		last.Op = map[expr.CmpOp]expr.CmpOp{expr.CmpOpEq: expr.CmpOpNeq, expr.CmpOpNeq: expr.CmpOpEq}[last.Op]
	}
	return match
}
