package guard

import (
	"fmt"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Firewall marks of ours have MarkPrefix in the bits of MarkMask; the others tell
// services apart. IPVS compares a mark as a whole, so no bits can be left to
// others. They need none: a packet has the mark from just before IPVS looks at it
// (when kube-proxy, the CNI and routing have read theirs) until IPVS sends it on,
// where it is taken off before anybody else's rules for sending.
const (
	MarkPrefix = 0x4c000000
	MarkMask   = 0xff000000
)

// schedule adds what marks packets that are for a marked service and were not sent by
// a director of the pool: only such packets are scheduled. What a director sends it has
// scheduled already, and this node is the real server that it chose. When IPVS
// sends a packet on the mark comes off.
//
// Directors are the MAC addresses of the pool's others. Until it is known which these
// are, the rules of an earlier process stay, and what it put in.
func (t *table) schedule(directors *[]net.HardwareAddr) {
	senders := set{
		set:      &nftables.Set{Table: inetTable(), Name: "directors", KeyType: nftables.TypeEtherAddr},
		replaced: directors != nil,
	}
	marks := mark.in(inetTable())
	marks.kept = directors == nil
	if directors != nil {
		for _, mac := range *directors {
			senders.elements = append(senders.elements, nftables.SetElement{Key: mac})
		}
		marks.rules = append(hidingRules(), rule{"sent by one of " + digestMACs(*directors), concat(senderIsDirector(), accept())})
		for _, f := range families {
			marks.rules = append(marks.rules, rule{"marked services, IPv" + f.name, concat(f.is(), f.setServiceMark())})
		}
	}
	// Others have marks with the same bits, Calico for one: only what IPVS sends on had ours.
	off := unmark.in(inetTable())
	for _, f := range families {
		off.rules = append(off.rules, rule{"marks come off what is for a VIP, IPv" + f.name, concat(f.is(), f.isVIP(f.dest), markIsOurs(), setMark(0))})
	}
	t.sets = append(t.sets, senders)
	t.chains = append(t.chains, marks, off)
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
func (f family) isMarked() []expr.Any {
	find := f.isService()
	// A map is looked up into a register, or the kernel refuses.
	find[len(find)-1] = &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: "marks" + f.name,
	}
	return find
}

// setServiceMark gives a packet the mark of its service, and leaves all others alone.
func (f family) setServiceMark() []expr.Any {
	return append(f.isMarked(), &expr.Counter{}, &expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1})
}
