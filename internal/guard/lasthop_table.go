package guard

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The chains of LastHop, in the order in which a packet meets them.
var (
	// Behind the guard of a director, which leaves what is for a VIP untracked, and before
	// connection tracking at -200.
	hopTracks    = place{name: "track", hook: nftables.ChainHookPrerouting, priority: -250}
	hopTracksOut = place{name: "track-out", hook: nftables.ChainHookOutput, priority: -250}
	// Before kube-proxy, the rules for host ports, and those by which the guard keeps a
	// destination: the first translation counts.
	hopDelivers    = place{name: "deliver", hook: nftables.ChainHookPrerouting, priority: -111, kind: nftables.ChainTypeNAT}
	hopDeliversOut = place{name: "deliver-out", hook: nftables.ChainHookOutput, priority: -111, kind: nftables.ChainTypeNAT}
	// Behind connection tracking, and before routes are looked up.
	hopLeads = place{name: "lead", hook: nftables.ChainHookPrerouting, priority: -150}
	// Behind all translation of destinations, which is done at -100.
	hopReturns    = place{name: "return", hook: nftables.ChainHookPrerouting, priority: -95}
	hopReturnsOut = place{name: "return-out", hook: nftables.ChainHookOutput, priority: -95}
	hopAsks       = place{name: "ask", hook: nftables.ChainHookPostrouting, priority: 99, kind: nftables.ChainTypeNAT}
	// Behind all translation of sources, which is done at 100: answers come from the VIP again.
	hopFits = place{name: "fit", hook: nftables.ChainHookPostrouting, priority: 110}
)

// firstMap is above the IDs of hopSets.
const firstMap = 100

func familyOf(addr netip.Addr) family {
	if addr.Is4() {
		return ipv4
	}
	return ipv6
}

// hopSet returns a set of the table for one family.
func (f family) hopSet(name string, key nftables.SetDatatype) *nftables.Set {
	return &nftables.Set{Table: hopTable(), Name: name + f.name, KeyType: key, KeyByteOrder: binaryutil.BigEndian}
}

// hopVIPs are the VIPs, and hopDelivered the services, that any node delivers.
func (f family) hopVIPs() *nftables.Set { return f.hopSet("vips", f.addressType) }

func (f family) hopDelivered() *nftables.Set {
	return f.hopSet("delivered", serviceType(f.addressType))
}

// hopServed are the services with a pod here, and hopChains leads from them to their pods:
// nobody can ask a map of verdicts whether it has a key.
func (f family) hopServed() *nftables.Set { return f.hopSet("served", serviceType(f.addressType)) }

func (f family) hopChains() *nftables.Set {
	s := f.hopSet("chains", serviceType(f.addressType))
	s.IsMap, s.DataType = true, nftables.TypeVerdict
	return s
}

// hopAskers are the node's pods, each as source and destination.
func (f family) hopAskers() *nftables.Set {
	return f.hopSet("askers", nftables.MustConcatSetType(f.addressType, f.addressType))
}

// hopSizes are the VIPs that come through a tunnel, with the largest TCP segment for it.
func (f family) hopSizes() *nftables.Set {
	s := f.hopSet("sizes", f.addressType)
	s.IsMap, s.DataType = true, nftables.TypeInetService // a number of 16 bits in network order
	return s
}

// hopReturning are the interfaces by which answers leave to what came in there.
func hopReturning() *nftables.Set {
	return &nftables.Set{Table: hopTable(), Name: "returning", KeyType: nftables.TypeIFName}
}

// hopSets returns the sets of the table, with the IDs that they have in a transaction.
func hopSets() []set {
	var sets []set
	for _, f := range families {
		for _, s := range []*nftables.Set{
			f.hopVIPs(), f.hopDelivered(), f.hopServed(), f.hopChains(), f.hopAskers(), f.hopSizes(),
			f.hopDiverted(), f.hopRemote(), f.hopBridged(), f.hopMasqueraded(),
		} {
			sets = append(sets, set{set: s})
		}
	}
	sets = append(sets, set{set: hopReturning()})
	for i := range sets {
		sets[i].set.ID = uint32(i + 1)
	}
	return sets
}

// hopLayout returns the table without its entries. A kernel before Linux 5.9 cannot reset
// connections where the table has to, and drops their packets.
func hopLayout(old bool) table {
	t := table{sets: hopSets()}
	tracks, tracksOut := hopTracks.in(hopTable()), hopTracksOut.in(hopTable())
	delivers, deliversOut := hopDelivers.in(hopTable()), hopDeliversOut.in(hopTable())
	returns, returnsOut, asks, fits := hopReturns.in(hopTable()), hopReturnsOut.in(hopTable()), hopAsks.in(hopTable()), hopFits.in(hopTable())
	reset := []expr.Any{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
	if old {
		reset = drop()
	}
	leads := hopLeads.in(hopTable(), rule{"answers leave where their connection came in", concat(isReply(), connectionHas(expr.CtKeyMARK, netstate.ReplyMark), setReplyMark())})
	for _, f := range families {
		tracks.rules = append(tracks.rules,
			rule{"sent by a director, IPv" + f.name, concat(f.is(), isFromDirector(), f.isDelivered(), counter(), trackAgain())},
			rule{"errors from a director, IPv" + f.name, concat(f.is(), isFromDirector(), f.isError(), f.isVIP(f.dest), counter(), trackAgain())},
			rule{"own pods ask, IPv" + f.name, concat(f.is(), isOwn(), f.isServed(), counter(), trackAgain())},
		)
		tracksOut.rules = append(tracksOut.rules, rule{"own processes ask, IPv" + f.name, concat(f.is(), isOwn(), f.isServed(), counter(), trackAgain())})
		// Connection tracking takes packets of a connection for its beginning that it does not
		// know. The director that sends them looks for who does, so kube-proxy must not have them.
		begun := rule{"no beginning, IPv" + f.name, concat(f.is(), isTCPWithoutSYN(), f.isDelivered(), f.keepDestination())}
		toPods := rule{"to the node's pods, IPv" + f.name, concat(f.is(), f.toChain(f.hopChains()))}
		comes := rule{"comes in where answers leave, IPv" + f.name, concat(f.is(), interfaceIn(hopReturning().Name), f.isServed(), setConnectionMark(netstate.ReplyMark))}
		delivers.rules = slices.Concat(delivers.rules, []rule{begun}, f.divertPods(), []rule{f.givesConnection(), comes, toPods})
		deliversOut.rules = append(deliversOut.rules, begun, f.divertProcesses(), toPods)
		// The guard does more with what it has noted, unless that has got where it is going.
		given := []rule{
			{"given to a pod, IPv" + f.name, concat(f.is(), isOwn(), isTranslated(), forgetOwn())},
			{"given to a pod for a director, IPv" + f.name, concat(f.is(), isFromDirector(), isTranslated(), forgetOwn())},
		}
		returns.rules, returnsOut.rules = append(returns.rules, given...), append(returnsOut.rules, given...)
		returns.rules = append(returns.rules,
			// IPVS chose this node, and must not be asked again.
			rule{"unknown connection by this node's IPVS, IPv" + f.name, concat(f.is(), interfaceIs(netstate.OwnPodsEnd), f.isVIP(f.dest), isTCPWithoutSYN(), reset)},
			rule{"no pod for this node's IPVS, IPv" + f.name, concat(f.is(), interfaceIs(netstate.OwnPodsEnd), f.isVIP(f.dest), drop())},
			// What a director does not know, IPVS here may.
			rule{"unknown connection by a director, IPv" + f.name, concat(f.is(), isFromDirector(), isTCPWithoutSYN(), accept())},
			// Clients send it again.
			rule{"no pod for a director, IPv" + f.name, concat(f.is(), isFromDirector(), f.isDelivered(), drop())},
			// A node that is no director has no VIP, and would send it back.
			rule{"unknown connection by a tunnel, IPv" + f.name, concat(f.is(), f.isDelivered(), f.comesByTunnel(), isTCPWithoutSYN(), reset)},
			rule{"no pod by a tunnel, IPv" + f.name, concat(f.is(), f.isDelivered(), f.comesByTunnel(), drop())},
			rule{"a bridged pod connects to a director, IPv" + f.name, concat(f.is(), f.isBridged(), accept())},
			rule{"unknown connection, IPv" + f.name, concat(f.is(), f.isDelivered(), leavesWhereItCame(), isTCPWithoutSYN(), reset)},
			rule{"no pod, IPv" + f.name, concat(f.is(), f.isDelivered(), leavesWhereItCame(), drop())},
		)
		fits.rules = append(fits.rules, f.answersConnection(), rule{"clients fill a tunnel, IPv" + f.name, concat(f.is(), isTCPWithSYN(), f.limitsSegments())})
		asks.rules = append(asks.rules, rule{"a pod asks itself, IPv" + f.name, concat(f.is(), f.asksItself(), []expr.Any{&expr.Masq{}})})
		asks.rules = append(asks.rules, f.masquerades()...)
	}
	t.chains = []chain{tracks, tracksOut, leads, delivers, deliversOut, returns, returnsOut, asks, fits}
	return t
}

// isIn looks a packet's service up in a set: address, protocol and destination port.
func (f family) isIn(s *nftables.Set) []expr.Any {
	load := f.isService()
	return append(load[:len(load)-1], &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: s.Name})
}

func (f family) isDelivered() []expr.Any { return f.isIn(f.hopDelivered()) }

func (f family) isServed() []expr.Any { return f.isIn(f.hopServed()) }

// toChain goes to the chain that a verdict map has for the packet's service, if any.
func (f family) toChain(chains *nftables.Set) []expr.Any {
	load := f.isService()
	return append(load[:len(load)-1], &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: chains.Name,
	})
}

// isError matches ICMP and ICMPv6.
func (f family) isError() []expr.Any {
	protocol := byte(unix.IPPROTO_ICMP)
	if f.nfproto == unix.NFPROTO_IPV6 {
		protocol = unix.IPPROTO_ICMPV6
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{protocol}},
	}
}

// asksItself matches what a pod sends and is given itself.
func (f family) asksItself() []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.source, Len: f.size, DestRegister: unix.NFT_REG32_00},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.dest, Len: f.size, DestRegister: unix.NFT_REG32_00 + f.size/4},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: f.hopAskers().Name},
	}
}

// limitsSegments lowers the length of the segments that the sender of a packet asks for. Linux
// never raises it (nft_exthdr_tcp_set_eval of nft_exthdr.c).
func (f family) limitsSegments() []expr.Any {
	return []expr.Any{
		f.address(f.source),
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: f.hopSizes().Name},
		&expr.Exthdr{SourceRegister: unix.NFT_REG_1, Op: expr.ExthdrOpTcpopt, Type: segmentSize, Offset: 2, Len: 2},
	}
}

// segmentSize is the TCP option of that length (RFC 9293).
const segmentSize = 2

// comesByTunnel matches packets that a tunnel of their own family brought.
func (f family) comesByTunnel() []expr.Any {
	device := uint16(unix.ARPHRD_TUNNEL)
	if f.nfproto == unix.NFPROTO_IPV6 {
		device = unix.ARPHRD_TUNNEL6
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFTYPE, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint16(device)},
	}
}

// leavesWhereItCame says that the route to a packet's destination is by the interface that
// it came in by. A destination that is the node's own has none, but the kernel says lo of
// what comes from there (nft_fib4_eval of nft_fib_ipv4.c).
func leavesWhereItCame() []expr.Any {
	return append(interfaceIsNot("lo"),
		&expr.Fib{Register: unix.NFT_REG_1, FlagDADDR: true, FlagIIF: true, ResultOIF: true},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: make([]byte, 4)},
	)
}
