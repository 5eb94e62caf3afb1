package lasthop

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// serviceChain returns the chain that selects a pod for a service. Its name has no colons, so that
// nft can parse it.
func serviceChain(service netstate.ServiceKey) *nftables.Chain {
	name := fmt.Sprintf("%s-%s-%d", strings.ToLower(service.Protocol.String()), service.Key.Addr, service.Port)
	return &nftables.Chain{Table: podsTable(), Name: strings.ReplaceAll(name, ":", "-")}
}

// describeService returns the chains and sets of one service.
func describeService(service netstate.ServiceKey, backends netstate.Backends) (t nft.Table) {
	f := nft.FamilyOf(service.Key.Addr)
	slots := slotsOf(backends)
	chain := nft.Chain{Chain: serviceChain(service), Rules: admissionRules(backends)}
	if len(backends.Masqueraded) > 0 {
		chain.Add(markForMasquerading())
	}
	chain.Add(markBypasses(f, backends.Bypasses)...)
	for _, pod := range affinityPods(backends) {
		t.Sets = append(t.Sets, nft.Set{Set: affinitySet(service, pod)})
	}
	chain.Add(affinityRules(service, backends, slots)...)
	if backends.Node && f == nft.IPv4 {
		chain.Add(offerToNode(backends.Pods[0])...)
	} else {
		chain.Add(choosePod(f, backends, slots))
	}
	t.Chains = []nft.Chain{chain}
	if backends.Diverted {
		t.Chains = append(t.Chains, diversion(service, backends))
	}
	return t
}

// admissionRules returns the first rules of a service's chain.
func admissionRules(backends netstate.Backends) []nft.Rule {
	rules := checkSourceRanges(backends)
	if backends.Closed {
		// A reset would fail the client, whereas a director can send its retransmission to another node.
		rules = append(rules, nft.NewRule("the pods fail their checks", nft.Drop()))
	}
	if mark := backends.VIPReplyMark; mark != 0 {
		return append(rules, nft.NewRule("replies follow the rule for the VIP", setConnectionMark(mark)))
	}
	if mark := backends.OwnReplyMark; mark != 0 {
		rules = append(rules, nft.NewRule("replies need the VIP's interface", nft.IIFName.Is(netstate.OwnPodsEnd), setConnectionMark(mark)))
	}
	return rules
}

// choosePod returns the rule that picks one of the slots and translates the destination to it.
func choosePod(f nft.Family, backends netstate.Backends, slots []netstate.Backend) nft.Rule {
	pods := make([]netip.AddrPort, len(slots))
	for i, pod := range slots {
		pods[i] = netip.AddrPortFrom(pod.Addr, pod.Port)
	}
	return nft.NewRule("choose a pod", nft.SkipInCopies(), nextSlot(f, backends, len(slots)).DNAT(f, pods))
}

// nextSlot is round robin, or with persistence the hash of the client's address.
func nextSlot(f nft.Family, backends netstate.Backends, slots int) nft.Slot {
	if backends.Persistence == 0 {
		return nft.RoundRobin(slots)
	}
	return nft.Hash(client(f, backends), slots, hashSeed)
}

// client is the part of the source address that persistence applies to.
func client(f nft.Family, backends netstate.Backends) nft.AddressField {
	return nft.Prefix(f.Saddr(), int(backends.PersistencePrefix))
}

// hashSeed must never change: clients that are in no affinity set would move to other pods.
const hashSeed = 0x6c767321
