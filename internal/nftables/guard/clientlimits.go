package guard

import (
	"strings"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A limit for each client has a set of recent clients, whose elements hold their rates. A client enters the set only
// with an attempt that the total rate admits. A flood from forged addresses therefore adds no more elements than
// connections, which are larger and last longer, however many VirtualServers have a limit.

const (
	// perClientPrefix and the rate precede limitPrefix. Release 0.9.0 does not recognize such a chain, and so
	// replaces it with its own after a rollback.
	perClientPrefix = "per-client-"
	// clientTimeout exceeds the second in which a silent client regains its burst.
	clientTimeout = 2 * time.Second
	// maxRecentClients must be a multiple of 65,536. The kernel allocates buckets in advance for the
	// lowest 16 bits of a set's size (nelem_hint in nft_rhash_init).
	maxRecentClients = 1 << 16
	// ipv6ClientBits is the prefix within which a host can choose any address.
	ipv6ClientBits = 64
)

// recentClients returns the set of a limit. It has the chain's name, and thus the rate, because
// an element would keep its old rate for as long as its client stays busy.
func recentClients(k netstate.GuardKey) *nftables.Set {
	f := nft.FamilyOf(k.VIP)
	set := f.NewSet(inetTable(), "", f.AddressType)
	set.Name, set.Size = limitChain(k).Name, maxRecentClients
	set.Dynamic, set.HasTimeout, set.Timeout = true, true, clientTimeout
	return set
}

func clientOf(f nft.Family) nft.AddressField {
	if f == nft.IPv6 {
		return nft.Prefix(f.Saddr(), ipv6ClientBits)
	}
	return f.Saddr()
}

// limitKnownClients must precede the total rate, so that the attempts that it drops do not use that up.
func limitKnownClients(k netstate.GuardKey) nft.Rule {
	f, set := nft.FamilyOf(k.VIP), recentClients(k).Name
	return f.Rule(overLimit+" of a client", clientOf(f).In(set), clientOf(f).OverRateIn(set, k.Limit.PerClient), nft.Drop())
}

// addNewClients also counts a client's first attempt.
func addNewClients(k netstate.GuardKey) nft.Rule {
	f, set := nft.FamilyOf(k.VIP), recentClients(k).Name
	return f.Rule("new clients", clientOf(f).NotIn(set), clientOf(f).OverRateIn(set, k.Limit.PerClient))
}

// DeleteUnusedClientLimits deletes the chains and sets that an earlier process has left: one that was killed during
// a change, or release 0.9.0 after a rollback. They affect no packet, so errors are ignored. It may run
// concurrently with Change, because the kernel refuses to delete what is in use.
func (g Guard) DeleteUnusedClientLimits() {
	conn, done, err := g.namespace().Session()
	if err != nil {
		return
	}
	defer done()
	for name := range unusedClientLimits(conn) {
		chain := nft.ChainSpec{Name: name}.In(inetTable()).Chain
		sets := map[string]bool{name: true}
		for _, set := range nft.LookedUpSets(conn, chain) {
			sets[set] = true
		}
		conn.DelChain(chain)
		_ = conn.Flush()
		for set := range sets {
			conn.DelSet(&nftables.Set{Table: inetTable(), Name: set})
			_ = conn.Flush()
		}
	}
}

// unusedClientLimits returns the names of the sets of recentClients to whose chains no port refers.
func unusedClientLimits(conn *nftables.Conn) map[string]bool {
	existing, unused := setNames(conn), map[string]bool{}
	for name := range existing {
		if strings.HasPrefix(name, perClientPrefix) {
			unused[name] = true
		}
	}
	for _, set := range entrySets(Ranges) {
		if len(unused) == 0 || set.kind != limitedKind || !existing[set.name()] {
			continue
		}
		elements, err := conn.GetSetElements(set.describe())
		if err != nil {
			return nil
		}
		for _, e := range elements {
			delete(unused, chainOfVerdict(e.Val))
		}
	}
	return unused
}
