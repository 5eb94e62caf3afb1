package guard

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// A node whose pods are all unready still accepts what directors send, because directors may see
// the change later than the agent. The node's own clients must not reach these pods, so they are
// diverted to a second chain of the service.

// hopDiverted leads from such services to their second chains.
func (f family) hopDiverted() *nftables.Set {
	s := f.hopSet("diverted", serviceType(f.addressType))
	s.IsMap, s.DataType = true, nftables.TypeVerdict
	return s
}

// hopRemote holds the pods of other nodes that clients are diverted to.
func (f family) hopRemote() *nftables.Set { return f.hopSet("remote", f.addressType) }

// hopBridged holds netstate.LastHop.Bridged.
func (f family) hopBridged() *nftables.Set { return f.hopSet("bridged", f.addressType) }

// hopMasqueraded holds netstate.Backends.Masqueraded of all services.
func (f family) hopMasqueraded() *nftables.Set { return f.hopSet("masqueraded", f.addressType) }

func divertChain(service netstate.ServiceKey) *nftables.Chain {
	chain := serviceChain(service)
	chain.Name += "-diverted"
	return chain
}

// writeDiversion queues the chain for the node's own clients.
func (t *hopWriter) writeDiversion(service netstate.ServiceKey, backends netstate.Backends) error {
	f, chain := familyOf(service.Key.Addr), divertChain(service)
	t.beginChain(chain, f.refuse(backends.Refused))
	if len(backends.Remote) == 0 {
		t.addRule(chain, f.keepDestination())
		return nil
	}
	backends.Pods = backends.Remote
	t.addRule(chain, setConnectionMark(masqueradeMark))
	return t.writeChoice(chain, f, backends, slotsOf(backends))
}

// divertPods returns the prerouting rules that divert the node's pods.
func (f family) divertPods() []rule {
	divert := f.toChain(f.hopDiverted())
	return []rule{
		{"divert bridged pods, IPv" + f.name, concat(f.is(), interfaceIsNot(netstate.OwnPodsEnd), f.isBridged(), divert)},
		{"divert routed pods, IPv" + f.name, concat(
			f.is(), interfaceIsNot(netstate.OwnPodsEnd), negate(isFromDirector()), negate(f.comesByTunnel()), negate(leavesWhereItCame()), divert,
		)},
	}
}

// divertProcesses returns the output rule that diverts the node's processes.
func (f family) divertProcesses() rule {
	return rule{"divert processes, IPv" + f.name, concat(f.is(), f.toChain(f.hopDiverted()))}
}

// isBridged matches packets from the node's pods on the directors' network.
func (f family) isBridged() []expr.Any {
	return []expr.Any{f.address(f.source), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: f.hopBridged().Name}}
}

// masqueradeMark is the bit of the connection mark that tells our connections to the pods in
// hopRemote and hopMasqueraded from kube-proxy's. The original destination would tell too, but the
// library can encode that match only in a form on which the nft command aborts.
const masqueradeMark = 0x2000

// masquerades returns the rules that make replies return through the node. A process chose its
// source address for the route to the VIP, which may not suit the route to a remote pod.
func (f family) masquerades() []rule {
	wasForVIP := connectionHas(expr.CtKeyMARK, masqueradeMark)
	goesTo := func(pods *nftables.Set) []expr.Any {
		return []expr.Any{f.address(f.dest), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: pods.Name}}
	}
	masquerade := []expr.Any{&expr.Masq{}}
	return []rule{
		{"replies would bypass the node, IPv" + f.name, concat(f.is(), goesTo(f.hopMasqueraded()), wasForVIP, masquerade)},
		{"diverted processes, IPv" + f.name, concat(f.is(), goesTo(f.hopRemote()), wasForVIP, sourceIsLocal(), masquerade)},
	}
}

// negate inverts the comparison that ends a match.
func negate(match []expr.Any) []expr.Any {
	if last, is := match[len(match)-1].(*expr.Cmp); is {
		last.Op = map[expr.CmpOp]expr.CmpOp{expr.CmpOpEq: expr.CmpOpNeq, expr.CmpOpNeq: expr.CmpOpEq}[last.Op]
	}
	return match
}
