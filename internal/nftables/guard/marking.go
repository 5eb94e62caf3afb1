package guard

import (
	"fmt"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// schedule adds what marks packets that are for a marked service and were not sent by
// a director of the pool: only such packets are scheduled. What a director sends it has
// scheduled already, and this node is the real server that it chose. When IPVS
// sends a packet on the mark comes off.
//
// Directors are the MAC addresses of the pool's others. Until it is known which these
// are, the rules of an earlier process stay, and what it put in.
func schedule(t *nft.Table, directors *[]net.HardwareAddr) {
	senders := nft.Set{
		Set:      &nftables.Set{Table: inetTable(), Name: "directors", KeyType: nftables.TypeEtherAddr},
		Replaced: directors != nil,
	}
	marks := mark.In(inetTable())
	marks.Kept = directors == nil
	if directors != nil {
		for _, mac := range *directors {
			senders.Elements = append(senders.Elements, nftables.SetElement{Key: mac})
		}
		marks.Rules = append(hidingRules(), nft.Rule{Comment: "sent by one of " + digestMACs(*directors), Exprs: nft.Concat(senderIsDirector(), nft.Accept())})
		for _, f := range nft.Families {
			marks.Rules = append(marks.Rules, nft.Rule{Comment: "marked services, IPv" + f.Name, Exprs: nft.Concat(f.Is(), setServiceMark(f))})
		}
	}
	// Others have marks with the same bits, Calico for one: only what IPVS sends on had ours.
	off := unmark.In(inetTable())
	for _, f := range nft.Families {
		off.Rules = append(off.Rules, nft.Rule{Comment: "marks come off what is for a VIP, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Dest), markIsOurs(), setMark(0))})
	}
	t.Sets = append(t.Sets, senders)
	t.Chains = append(t.Chains, marks, off)
}

// digestMACs tells one set of directors from another.
func digestMACs(macs []net.HardwareAddr) string {
	names := make([]string, 0, len(macs))
	for _, mac := range macs {
		names = append(names, mac.String())
	}
	slices.Sort(names)
	return fmt.Sprintf("%d directors (%s)", len(names), digest(names))
}

// isMarked matches packets of marked services; the mark is in the first register
// then.
func isMarked(f nft.Family) []expr.Any {
	find := f.IsService()
	// A map is looked up into a register, or the kernel refuses.
	find[len(find)-1] = &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: "marks" + f.Name,
	}
	return find
}

// setServiceMark gives a packet the mark of its service, and leaves all others alone.
func setServiceMark(f nft.Family) []expr.Any {
	return append(isMarked(f), &expr.Counter{}, &expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1})
}
