package lasthop

import (
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Cilium delivers a reply from pod to pod without the node's connection tracking, so the DNAT would
// not be reversed. It masquerades such connections itself only if it masquerades with iptables.
// Network policies still see the client, because the packet's mark carries its identity.

// markCiliumPods returns the prerouting rule that remembers that a pod connected to a VIP.
func markCiliumPods(f nft.Family) nft.Rule {
	return f.Rule("from a pod of Cilium", nft.CiliumOriginIs(nft.CiliumPod), hasLocalPod(f), setConnectionMark(netstate.MasqueradeMark))
}

// masqueradeCiliumPods returns the postrouting rule for those connections.
func masqueradeCiliumPods() nft.Rule {
	wasForVIP := nft.CTMark.HasAny(netstate.MasqueradeMark)
	return nft.NewRule("between pods of Cilium", nft.CiliumOriginIs(nft.CiliumPod), nft.LeavesByCilium(), wasForVIP, nft.Masquerade())
}
