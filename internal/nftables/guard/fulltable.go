package guard

import (
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// BFD and the outer packets of tunnels get no replies, so a full conntrack table evicts their entries, and then drops
// them. They cannot always be untracked: a firewall's rule for them may require the state new. So a flow is put into a
// set before conntrack, and removed after it. A flow that has stayed in the set was dropped, and is untracked.

const (
	// droppedTimeout is the time until conntrack is tried again.
	droppedTimeout = 10 * time.Second
	// sampleInterval is how often a tunnel is put into the set. The set is ignored for that long, because other
	// processors handle the tunnel's packets while the sample is in conntrack.
	sampleInterval = 100 * time.Millisecond
)

// addDroppedFlows adds these rules, apart from those of watchBFD. It needs the chains of addLocalClientTracking.
func addDroppedFlows(t *nft.Table) {
	bfd, tunnels, sample := bfdChain.In(inetTable()), tunnelsChain.In(inetTable()), sampleChain.In(inetTable())
	passed := passedChain.In(inetTable())
	for _, f := range nft.Families {
		flow := nft.Key(f.Saddr(), f.Daddr(), nft.L4Proto)
		dropped, sampled := flowSet(f, "dropped-flows", droppedTimeout), flowSet(f, "sampled-flows", sampleInterval)
		t.Sets = append(t.Sets, nft.Set{Set: dropped}, nft.Set{Set: sampled})
		enter, notSampled := flow.AddTo(dropped.Name, nft.DefaultTimeout), flow.NotIn(sampled.Name)
		bfd.Add(f.Rule("of a VIP's service", f.ToVIP(), nft.Return()),
			f.Rule("conntrack has dropped one", flow.In(dropped.Name), nft.NoTrack(), nft.Return()),
			f.Rule("enters conntrack", enter))
		t.Append(outputChain, nft.NewRule("tunnels without a recent sample, IPv"+f.Version,
			nft.Not(nft.IsTCPOrUDP()), f.Match(), notSampled, tunnelsChain.Jump()))
		tunnels.Add(nft.NewRule("a VIP inside, IPv"+f.Version, f.EncapsulatesVIP(), sampleChain.Goto()))
		sample.Add(f.Rule("conntrack has dropped one", flow.In(dropped.Name), notSampled, nft.NoTrack(), nft.Return()),
			f.Rule("enters conntrack", flow.AddTo(sampled.Name, nft.DefaultTimeout), enter))
		passed.Add(f.Rule("has left conntrack", flow.DeleteFrom(dropped.Name)))
	}
	t.Chains = append(t.Chains, bfd, tunnels, sample, passed)
	bfdLeaves := nft.NewRule("BFD", isBFD(), passedChain.Jump())
	t.AddChain(inetTable(), notTCPOutChain, bfdLeaves, nft.NewRule("tunnels", nft.Not(nft.IsTCPOrUDP()), passedChain.Jump()))
	untracked := nft.NewRule("untracked", nft.IsUntracked(), nft.Accept())
	t.Prepend(lostInChain, untracked, bfdLeaves)
	t.Prepend(lostOutChain, untracked, nft.NewRule("BFD and tunnels", nft.Not(nft.IsTCP()), notTCPOutChain.Jump()))
}

// watchBFD returns the rules for BFD packets that are about to enter conntrack.
func watchBFD(s Settings, matches ...nft.Expr) []nft.Rule {
	if !s.tracksLocalClients() {
		return nil
	}
	return []nft.Rule{nft.NewRule("BFD", isBFD(), nft.All(matches...), nft.Not(nft.IsUntracked()), bfdChain.Jump())}
}

// isBFD matches the two ports of RFC 5881 and RFC 5883 in one rule, because all of the node's other traffic evaluates it.
func isBFD() nft.Expr {
	const singleHop, multihop = 3784, 4784
	return nft.All(nft.IsUDP(), nft.DPort.Between(singleHop, multihop), nft.Not(nft.DPort.Between(singleHop+1, multihop-1)))
}

func flowSet(f nft.Family, name string, timeout time.Duration) *nftables.Set {
	s := f.NewSet(inetTable(), name, nftables.MustConcatSetType(f.AddressType, f.AddressType, nftables.TypeInetProto))
	s.Dynamic, s.HasTimeout, s.Timeout, s.Size = true, true, timeout, 1<<16
	return s
}
