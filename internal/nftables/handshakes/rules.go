package handshakes

import (
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// set is a kind of set that the packet path fills and the kernel expires.
type set struct {
	name    string
	timeout time.Duration
}

var (
	// waiting holds a path from a SYN until the next completed handshake. Further SYNs do not renew
	// an element, so its age is the duration of the wait.
	waiting = set{"handshake-waiting", 3 * time.Second}
	// completed holds a path from its latest completed handshake.
	completed = set{"handshake-completed", time.Minute}
	// skipped holds a path for a moment after a completed handshake. Its SYNs are not recorded
	// meanwhile, so a busy server costs one lookup per connection.
	skipped = set{"handshake-skipped", 50 * time.Millisecond}
	// clients holds the address and port of each recorded SYN.
	clients = set{"handshake-clients", 2 * time.Second}
)

// maxElements bounds each set. While a SYN flood fills the set of clients, only some SYNs are recorded.
const maxElements = 1 << 15

func (s set) in(table *nftables.Table, f nft.Family) *nftables.Set {
	key := []nftables.SetDatatype{f.AddressType, nftables.TypeInetService, f.AddressType}
	if s == clients {
		key = key[:2]
	}
	created := f.NewSet(table, s.name, nftables.MustConcatSetType(key...))
	created.Dynamic, created.HasTimeout, created.Timeout, created.Size = true, true, s.timeout, maxElements
	return created
}

func (s set) of(f nft.Family) string { return s.name + f.Version }

// contains matches if the loaded key is in the set.
func (s set) contains(f nft.Family) []expr.Any { return nft.InSet(s.of(f)) }

// Offsets in the TCP header.
const sourcePort, destPort, tcpFlags = 0, 2, 13

// packet locates the headers of a TCP packet, which may be inside a tunnel packet of the same family.
type packet struct {
	nft.Family
	tunneled bool
}

func (p packet) ipField(offset, length, register uint32) expr.Any {
	base := expr.PayloadBaseNetworkHeader
	if p.tunneled {
		base = expr.PayloadBaseTransportHeader
	}
	return &expr.Payload{Base: base, Offset: offset, Len: length, DestRegister: register}
}

// tcpField assumes that a tunneled packet has no IP options. The paths of other packets are
// meaningless, and match no real server.
func (p packet) tcpField(offset, length, register uint32) expr.Any {
	if p.tunneled {
		offset += p.Dest + p.AddressLen
	}
	return &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length, DestRegister: register}
}

func (p packet) flagsAre(mask, value byte) []expr.Any {
	if !p.tunneled {
		return nft.TCPFlagsAre(mask, value)
	}
	protocol := map[nft.Family]uint32{nft.IPv4: 9, nft.IPv6: 6}[p.Family]
	return nft.Concat(p.IsEncapsulated(), []expr.Any{p.ipField(protocol, 1, unix.NFT_REG_1)}, nft.Equals([]byte{unix.IPPROTO_TCP}),
		[]expr.Any{p.tcpField(tcpFlags, 1, unix.NFT_REG_1)}, nft.Mask([]byte{mask}), nft.Equals([]byte{value}))
}

// loadEndpoint loads the address and the port at two offsets into adjacent registers.
func (p packet) loadEndpoint(address, port uint32) []expr.Any {
	return []expr.Any{p.ipField(address, p.AddressLen, unix.NFT_REG_1), p.tcpField(port, 2, p.NextRegister)}
}

// loadPath loads a netstate.Path whose Via is the same address of the outermost header.
func (p packet) loadPath(address, port uint32) []expr.Any {
	return append(p.loadEndpoint(address, port), packet{Family: p.Family}.ipField(address, p.AddressLen, p.NextRegister+1))
}

// loadRoutedPath loads the netstate.Path of a packet that IPVS has routed or encapsulated.
func (p packet) loadRoutedPath() []expr.Any {
	if p.tunneled {
		return p.loadPath(p.Dest, destPort)
	}
	nextHop := map[nft.Family]expr.RtKey{nft.IPv4: expr.RtNexthop4, nft.IPv6: expr.RtNexthop6}[p.Family]
	return append(p.loadEndpoint(p.Dest, destPort), &expr.Rt{Key: nextHop, Register: p.NextRegister + 1})
}

func recordSYN(f nft.Family, path []expr.Any) []expr.Any {
	return nft.Concat(path, nft.AddToSet(waiting.of(f)))
}

func recordCompletion(f nft.Family, path []expr.Any) []expr.Any {
	return nft.Concat(
		path, nft.DeleteFromSet(waiting.of(f)), path, nft.UpdateSet(completed.of(f)), path, nft.AddToSet(skipped.of(f)))
}

// afterIPVS returns the chains of a director. It sees no replies, so a handshake is complete when
// the client acknowledges anything. Packets with PSH are ignored to save their lookup.
func afterIPVS(table *nftables.Table) []nft.Chain {
	classify, direct, tunneled := nft.ChainSpec{Name: "handshakes-classify"}, nft.ChainSpec{Name: "handshakes-direct"}, nft.ChainSpec{Name: "handshakes-tunneled"}
	return []nft.Chain{
		Chain.In(table, nft.NewRule("not UDP", nft.Not(nft.ProtocolIs(unix.IPPROTO_UDP)), classify.Goto())),
		classify.In(table,
			nft.NewRule("TCP without data", nft.TCPFlagsAre(nft.TCPPSH|nft.TCPRST, 0), direct.Goto()),
			nft.NewRule("tunnels", nft.Not(nft.ProtocolIs(unix.IPPROTO_TCP)), tunneled.Goto())),
		direct.In(table, slices.Concat(packet{nft.IPv4, false}.clientRules(), packet{nft.IPv6, false}.clientRules())...),
		tunneled.In(table, slices.Concat(packet{nft.IPv4, true}.clientRules(), packet{nft.IPv6, true}.clientRules())...),
	}
}

func (p packet) clientRules() []nft.Rule {
	f, client, path := p.Family, p.loadEndpoint(p.Source, sourcePort), p.loadRoutedPath()
	return []nft.Rule{
		f.Rule("SYN", p.flagsAre(nft.TCPSYN|nft.TCPACK, nft.TCPSYN),
			path, nft.Not(skipped.contains(f)), client, nft.AddToSet(clients.of(f)), recordSYN(f, path)),
		f.Rule("ACK", p.flagsAre(nft.TCPSYN|nft.TCPRST|nft.TCPPSH, 0),
			client, clients.contains(f), client, nft.DeleteFromSet(clients.of(f)), recordCompletion(f, path)),
	}
}

// afterDNAT returns the chain of a node with pods, where a handshake is complete when the pod replies.
func afterDNAT(table *nftables.Table, isPod PodMatcher) []nft.Chain {
	chain := Chain.In(table)
	for _, f := range nft.Families {
		p := packet{Family: f}
		to, from := p.loadPath(f.Dest, destPort), p.loadPath(f.Source, sourcePort)
		chain.Rules = append(chain.Rules,
			f.Rule("SYN", p.flagsAre(nft.TCPACK, 0), to, nft.Not(skipped.contains(f)), isPod(f, f.Dest), recordSYN(f, to)),
			f.Rule("SYN-ACK", p.flagsAre(nft.TCPACK, nft.TCPACK), from, waiting.contains(f), recordCompletion(f, from)))
	}
	return []nft.Chain{chain}
}
