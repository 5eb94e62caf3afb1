package handshakes

import (
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// set is a kind of set that the packet path fills and the kernel expires.
type set struct {
	name    string
	timeout time.Duration
	size    uint32
	// fields is the length of the key: an address, a port and, with 3, another address.
	fields int
}

var (
	// waiting holds a path from a SYN until the next completed handshake. Further SYNs do not renew
	// an element, so its age is the duration of the wait.
	waiting = set{name: "handshake-waiting", timeout: 3 * time.Second, size: maxElements, fields: 3}
	// completed holds a path from its latest completed handshake.
	completed = set{name: "handshake-completed", timeout: time.Minute, size: maxElements, fields: 3}
	// skipped holds a path for a moment after a completed handshake. Its SYNs are not recorded
	// meanwhile, so a busy server costs one lookup per connection.
	skipped = set{name: "handshake-skipped", timeout: 50 * time.Millisecond, size: maxElements, fields: 3}
	// clients holds the address and port of each recorded SYN.
	clients = set{name: "handshake-clients", timeout: 2 * time.Second, size: maxElements, fields: 2}
)

// recentFamilies holds each family for as long as it has a completed path. It is cheap to read, whereas a
// dump of the other sets visits thousands of empty buckets.
const recentFamilies = "handshake-families"

func recentFamiliesIn(table *nftables.Table) *nftables.Set {
	return &nftables.Set{
		Table: table, Name: recentFamilies, KeyType: nftables.TypeNFProto,
		Dynamic: true, HasTimeout: true, Timeout: completed.timeout, Size: 16,
	}
}

// maxElements bounds these sets. While a SYN flood fills the set of clients, only some SYNs are recorded.
const maxElements = 1 << 15

func (s set) in(table *nftables.Table, f nft.Family) *nftables.Set {
	key := []nftables.SetDatatype{f.AddressType, nftables.TypeInetService, f.AddressType}
	created := f.NewSet(table, s.name, nftables.MustConcatSetType(key[:s.fields]...))
	created.Dynamic = true
	created.HasTimeout = true
	created.Timeout = s.timeout
	created.Size = s.size
	return created
}

func (s set) of(f nft.Family) string { return s.name + f.Version }

func (s set) add(f nft.Family, key nft.Value) nft.Expr { return key.AddTo(s.of(f), nft.DefaultTimeout) }

func (s set) update(f nft.Family, key nft.Value) nft.Expr {
	return key.UpdateIn(s.of(f), nft.DefaultTimeout)
}

// recordCompletion takes the key of a netstate.Path.
func recordCompletion(f nft.Family, path nft.Value) nft.Expr {
	return nft.All(path.DeleteFrom(waiting.of(f)), completed.update(f, path), skipped.add(f, path),
		nft.Key(nft.NFProto).UpdateIn(recentFamilies, nft.DefaultTimeout))
}

var (
	synChain      = nft.ChainSpec{Name: "handshakes-syn"}
	directChain   = nft.ChainSpec{Name: "handshakes-direct"}
	tunneledChain = nft.ChainSpec{Name: "handshakes-tunneled"}
)

// afterIPVS returns the chains of a director. It sees no replies, so a handshake is complete when
// the client acknowledges anything. Packets with PSH are ignored to save their lookup.
func afterIPVS(table *nftables.Table) []nft.Chain {
	flags := nft.IPv4.TCP().Flags
	direct := directChain.In(table, nft.NewRule("SYN or RST", flags.HasAny(nft.TCPSYN|nft.TCPRST), synChain.Goto()))
	syn := synChain.In(table)
	tunneled := tunneledChain.In(table)
	for _, f := range nft.Families {
		syn.Add(recordSYN(f, f.TCP(), f.NextHop()), recordReset(f, f.TCP()))
		direct.Add(f.Rule("ACK", recordACK(f, f.TCP(), f.NextHop())))
		// A packet with IP options yields a path that matches no real server.
		inner := f.InnerTCP()
		tunneled.Add(recordSYN(f, inner, f.Daddr()),
			f.Rule("ACK", inner.FlagsAre(nft.TCPSYN|nft.TCPRST|nft.TCPPSH, 0), recordACK(f, inner, f.Daddr())),
			recordReset(f, inner))
	}
	entry := Chain.In(table,
		nft.NewRule("TCP without data", nft.TCPFlagsAre(nft.TCPPSH, 0), directChain.Goto()),
		nft.NewRule("tunnels", nft.Not(nft.IsTCPOrUDP()), tunneledChain.Goto()))
	return []nft.Chain{entry, direct, syn, tunneled}
}

// recordSYN and recordACK take the packets of clients. via is the address to which IPVS sends them.
func recordSYN(f nft.Family, p nft.TCPPacket, via nft.Operand) nft.Rule {
	// With direct routing, the packets for all servers of a port have the same destination. Only the next hop
	// tells the servers apart, so it is part of the key.
	path := nft.Key(p.Daddr, p.DPort, via)
	return f.Rule("SYN", p.FlagsAre(nft.TCPSYN|nft.TCPACK, nft.TCPSYN), path.NotIn(skipped.of(f)),
		clients.add(f, nft.Key(p.Saddr, p.SPort)), waiting.add(f, path), recordAttempt(f, p))
}

func recordACK(f nft.Family, p nft.TCPPacket, via nft.Operand) nft.Expr {
	client := nft.Key(p.Saddr, p.SPort)
	return nft.All(client.In(clients.of(f)), client.DeleteFrom(clients.of(f)), recordCompletion(f, nft.Key(p.Daddr, p.DPort, via)),
		recordAnswer(f, p), admitted.update(f, clientOfPort(p)))
}

// afterDNAT returns the chain of a node with pods, where a handshake is complete when the pod replies.
func afterDNAT(table *nftables.Table, isPod PodMatcher) []nft.Chain {
	chain := Chain.In(table)
	for _, f := range nft.Families {
		to := nft.Key(f.Daddr(), nft.DPort, f.Daddr())
		from := nft.Key(f.Saddr(), nft.SPort, f.Saddr())
		chain.Add(
			f.Rule("SYN", nft.TCPFlagsAre(nft.TCPACK, 0), to.NotIn(skipped.of(f)), isPod(f, f.Daddr()), waiting.add(f, to)),
			f.Rule("SYN-ACK", nft.TCPFlagsAre(nft.TCPACK, nft.TCPACK), from.In(waiting.of(f)), recordCompletion(f, from)))
	}
	return []nft.Chain{chain}
}
