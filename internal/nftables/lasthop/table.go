package lasthop

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The chains of LastHop, in the order in which a packet meets them.
var (
	// Behind the guard of a director, which leaves what is for a VIP untracked, and before
	// connection tracking at -200.
	hopTracks    = nft.Place{Name: "track", Hook: nftables.ChainHookPrerouting, Priority: -250}
	hopTracksOut = nft.Place{Name: "track-out", Hook: nftables.ChainHookOutput, Priority: -250}
	// Before kube-proxy, the rules for host ports, and those by which the guard keeps a
	// destination: the first translation counts.
	hopDelivers    = nft.Place{Name: "deliver", Hook: nftables.ChainHookPrerouting, Priority: -111, Kind: nftables.ChainTypeNAT}
	hopDeliversOut = nft.Place{Name: "deliver-out", Hook: nftables.ChainHookOutput, Priority: -111, Kind: nftables.ChainTypeNAT}
	// Behind connection tracking, and before routes are looked up.
	hopLeads = nft.Place{Name: "lead", Hook: nftables.ChainHookPrerouting, Priority: -150}
	// Behind all translation of destinations, which is done at -100.
	hopReturns    = nft.Place{Name: "return", Hook: nftables.ChainHookPrerouting, Priority: -95}
	hopReturnsOut = nft.Place{Name: "return-out", Hook: nftables.ChainHookOutput, Priority: -95}
	hopAsks       = nft.Place{Name: "ask", Hook: nftables.ChainHookPostrouting, Priority: 99, Kind: nftables.ChainTypeNAT}
	// Behind all translation of sources, which is done at 100: answers come from the VIP again.
	hopFits = nft.Place{Name: "fit", Hook: nftables.ChainHookPostrouting, Priority: 110}
)

// firstMap is above the IDs of hopSets.
const firstMap = 100

// hopSet returns a set of the table for one family.
func hopSet(f nft.Family, name string, key nftables.SetDatatype) *nftables.Set {
	return &nftables.Set{Table: hopTable(), Name: name + f.Name, KeyType: key, KeyByteOrder: binaryutil.BigEndian}
}

// hopVIPs are the VIPs, and hopDelivered the services, that any node delivers.
func hopVIPs(f nft.Family) *nftables.Set { return hopSet(f, "vips", f.AddressType) }

func hopDelivered(f nft.Family) *nftables.Set {
	return hopSet(f, "delivered", nft.ServiceType(f.AddressType))
}

// hopServed are the services with a pod here, and hopChains leads from them to their pods:
// nobody can ask a map of verdicts whether it has a key.
func hopServed(f nft.Family) *nftables.Set {
	return hopSet(f, "served", nft.ServiceType(f.AddressType))
}

func hopChains(f nft.Family) *nftables.Set {
	s := hopSet(f, "chains", nft.ServiceType(f.AddressType))
	s.IsMap, s.DataType = true, nftables.TypeVerdict
	return s
}

// hopAskers are the node's pods, each as source and destination.
func hopAskers(f nft.Family) *nftables.Set {
	return hopSet(f, "askers", nftables.MustConcatSetType(f.AddressType, f.AddressType))
}

// hopSizes are the VIPs that come through a tunnel, with the largest TCP segment for it.
func hopSizes(f nft.Family) *nftables.Set {
	s := hopSet(f, "sizes", f.AddressType)
	s.IsMap, s.DataType = true, nftables.TypeInetService // a number of 16 bits in network order
	return s
}

// hopReturning are the interfaces by which answers leave to what came in there.
func hopReturning() *nftables.Set {
	return &nftables.Set{Table: hopTable(), Name: "returning", KeyType: nftables.TypeIFName}
}

// hopSets returns the sets of the table, with the IDs that they have in a transaction.
func hopSets() []nft.Set {
	var sets []nft.Set
	for _, f := range nft.Families {
		for _, s := range []*nftables.Set{
			hopVIPs(f), hopDelivered(f), hopServed(f), hopChains(f), hopAskers(f), hopSizes(f),
			hopDiverted(f), hopRemote(f), hopBridged(f), hopMasqueraded(f),
		} {
			sets = append(sets, nft.Set{Set: s})
		}
	}
	sets = append(sets, nft.Set{Set: hopReturning()})
	for i := range sets {
		sets[i].Set.ID = uint32(i + 1)
	}
	return sets
}

// hopLayout returns the table without its entries. A kernel before Linux 5.9 cannot reset
// connections where the table has to, and drops their packets.
func hopLayout(old bool) nft.Table {
	t := nft.Table{Sets: hopSets()}
	tracks, tracksOut := hopTracks.In(hopTable()), hopTracksOut.In(hopTable())
	delivers, deliversOut := hopDelivers.In(hopTable()), hopDeliversOut.In(hopTable())
	returns, returnsOut, asks, fits := hopReturns.In(hopTable()), hopReturnsOut.In(hopTable()), hopAsks.In(hopTable()), hopFits.In(hopTable())
	reset := []expr.Any{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
	if old {
		reset = nft.Drop()
	}
	leads := hopLeads.In(hopTable(), nft.Rule{Comment: "answers leave where their connection came in", Exprs: nft.Concat(isReply(), nft.ConnectionHas(expr.CtKeyMARK, netstate.ReplyMark), setReplyMark())})
	for _, f := range nft.Families {
		tracks.Rules = append(tracks.Rules,
			nft.Rule{Comment: "sent by a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsFromDirector(), isDelivered(f), nft.Counter(), nft.TrackAgain())},
			nft.Rule{Comment: "errors from a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsFromDirector(), isError(f), f.IsVIP(f.Dest), nft.Counter(), nft.TrackAgain())},
			nft.Rule{Comment: "own pods ask, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsOwn(), isServed(f), nft.Counter(), nft.TrackAgain())},
		)
		tracksOut.Rules = append(tracksOut.Rules, nft.Rule{Comment: "own processes ask, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsOwn(), isServed(f), nft.Counter(), nft.TrackAgain())})
		// Connection tracking takes packets of a connection for its beginning that it does not
		// know. The director that sends them looks for who does, so kube-proxy must not have them.
		begun := nft.Rule{Comment: "no beginning, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsTCPWithoutSYN(), isDelivered(f), f.KeepDestination())}
		toPods := nft.Rule{Comment: "to the node's pods, IPv" + f.Name, Exprs: nft.Concat(f.Is(), toChain(f, hopChains(f)))}
		comes := nft.Rule{Comment: "comes in where answers leave, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.InterfaceIn(hopReturning().Name), isServed(f), setConnectionMark(netstate.ReplyMark))}
		delivers.Rules = slices.Concat(delivers.Rules, []nft.Rule{begun}, divertPods(f), []nft.Rule{givesConnection(f), comes, toPods})
		deliversOut.Rules = append(deliversOut.Rules, begun, divertProcesses(f), toPods)
		// The guard does more with what it has noted, unless that has got where it is going.
		given := []nft.Rule{
			{Comment: "given to a pod, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsOwn(), nft.IsTranslated(), nft.ForgetOwn())},
			{Comment: "given to a pod for a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsFromDirector(), nft.IsTranslated(), nft.ForgetOwn())},
		}
		returns.Rules, returnsOut.Rules = append(returns.Rules, given...), append(returnsOut.Rules, given...)
		returns.Rules = append(returns.Rules,
			// IPVS chose this node, and must not be asked again.
			nft.Rule{Comment: "unknown connection by this node's IPVS, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.InterfaceIs(netstate.OwnPodsEnd), f.IsVIP(f.Dest), nft.IsTCPWithoutSYN(), reset)},
			nft.Rule{Comment: "no pod for this node's IPVS, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.InterfaceIs(netstate.OwnPodsEnd), f.IsVIP(f.Dest), nft.Drop())},
			// What a director does not know, IPVS here may.
			nft.Rule{Comment: "unknown connection by a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsFromDirector(), nft.IsTCPWithoutSYN(), nft.Accept())},
			// Clients send it again.
			nft.Rule{Comment: "no pod for a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsFromDirector(), isDelivered(f), nft.Drop())},
			// A node that is no director has no VIP, and would send it back.
			nft.Rule{Comment: "unknown connection by a tunnel, IPv" + f.Name, Exprs: nft.Concat(f.Is(), isDelivered(f), comesByTunnel(f), nft.IsTCPWithoutSYN(), reset)},
			nft.Rule{Comment: "no pod by a tunnel, IPv" + f.Name, Exprs: nft.Concat(f.Is(), isDelivered(f), comesByTunnel(f), nft.Drop())},
			nft.Rule{Comment: "a bridged pod connects to a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), isBridged(f), nft.Accept())},
			nft.Rule{Comment: "unknown connection, IPv" + f.Name, Exprs: nft.Concat(f.Is(), isDelivered(f), leavesWhereItCame(), nft.IsTCPWithoutSYN(), reset)},
			nft.Rule{Comment: "no pod, IPv" + f.Name, Exprs: nft.Concat(f.Is(), isDelivered(f), leavesWhereItCame(), nft.Drop())},
		)
		fits.Rules = append(fits.Rules, answersConnection(f), nft.Rule{Comment: "clients fill a tunnel, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsTCPWithSYN(), limitsSegments(f))})
		asks.Rules = append(asks.Rules, nft.Rule{Comment: "a pod asks itself, IPv" + f.Name, Exprs: nft.Concat(f.Is(), asksItself(f), []expr.Any{&expr.Masq{}})})
		asks.Rules = append(asks.Rules, masquerades(f)...)
	}
	t.Chains = []nft.Chain{tracks, tracksOut, leads, delivers, deliversOut, returns, returnsOut, asks, fits}
	return t
}

func isDelivered(f nft.Family) []expr.Any { return f.IsIn(hopDelivered(f)) }

func isServed(f nft.Family) []expr.Any { return f.IsIn(hopServed(f)) }

// toChain goes to the chain that a verdict map has for the packet's service, if any.
func toChain(f nft.Family, chains *nftables.Set) []expr.Any {
	load := f.IsService()
	return append(load[:len(load)-1], &expr.Lookup{
		SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: chains.Name,
	})
}

// isError matches ICMP and ICMPv6.
func isError(f nft.Family) []expr.Any {
	protocol := byte(unix.IPPROTO_ICMP)
	if f.NFProto == unix.NFPROTO_IPV6 {
		protocol = unix.IPPROTO_ICMPV6
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{protocol}},
	}
}

// asksItself matches what a pod sends and is given itself.
func asksItself(f nft.Family) []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.Source, Len: f.Size, DestRegister: unix.NFT_REG32_00},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.Dest, Len: f.Size, DestRegister: unix.NFT_REG32_00 + f.Size/4},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: hopAskers(f).Name},
	}
}

// limitsSegments lowers the length of the segments that the sender of a packet asks for. Linux
// never raises it (nft_exthdr_tcp_set_eval of nft_exthdr.c).
func limitsSegments(f nft.Family) []expr.Any {
	return []expr.Any{
		f.Address(f.Source),
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: hopSizes(f).Name},
		&expr.Exthdr{SourceRegister: unix.NFT_REG_1, Op: expr.ExthdrOpTcpopt, Type: segmentSize, Offset: 2, Len: 2},
	}
}

// segmentSize is the TCP option of that length (RFC 9293).
const segmentSize = 2

// comesByTunnel matches packets that a tunnel of their own family brought.
func comesByTunnel(f nft.Family) []expr.Any {
	device := uint16(unix.ARPHRD_TUNNEL)
	if f.NFProto == unix.NFPROTO_IPV6 {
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
	return append(nft.InterfaceIsNot("lo"),
		&expr.Fib{Register: unix.NFT_REG_1, FlagDADDR: true, FlagIIF: true, ResultOIF: true},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: make([]byte, 4)},
	)
}
