package guard

import (
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Others delete IPVS's services: kube-proxy does at each start in its nftables mode. Until
// they are back, IPVS leaves what comes for them to this node, which would refuse new
// connections and reset open ones. So it is dropped, and clients send it again.
//
// IPVS also leaves to this node what it has chosen it for, and packets of TCP connections
// that it does not know. Those have to be reset in the end, or their clients would wait for
// many minutes. Nothing tells them from those of a service that is missing but time: the
// service is back before the first of these times.
const (
	// resetAfter is how long a connection is unknown before it may be reset.
	resetAfter = time.Second
	// forgottenAfter is when a connection counts as unknown for the first time again.
	forgottenAfter = 10 * time.Second
	// unknownMax is how many such connections are remembered; more are reset at once.
	unknownMax = 1 << 16
)

// dropMissing adds what drops packets for services that are missing. Without socket lookups
// those cannot be told from packets that this node must answer, so none is dropped.
func dropMissing(t *nft.Table, lacking nft.Modules) {
	waits, drops := waiting.In(inetTable()), missing.In(inetTable())
	for _, f := range nft.Families {
		seen, young := connectionSet(f, "unknown"), connectionSet(f, "young")
		t.Sets = append(t.Sets, nft.Set{Set: seen}, nft.Set{Set: young})
		if lacking.HasAny(nft.ModuleSocket) {
			continue
		}
		waits.Rules = append(waits.Rules,
			nft.Rule{Comment: "unknown for long enough, IPv" + f.Name, Exprs: nft.Concat(f.Is(), connection(f), []expr.Any{
				&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: seen.Name},
				&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: young.Name, Invert: true},
			}, nft.Accept())},
			nft.Rule{Comment: "unknown since a moment, IPv" + f.Name, Exprs: nft.Concat(f.Is(), connection(f), []expr.Any{
				&expr.Dynset{SrcRegKey: unix.NFT_REG_1, SetName: seen.Name, Operation: unix.NFT_DYNSET_OP_ADD, Timeout: forgottenAfter},
				&expr.Dynset{SrcRegKey: unix.NFT_REG_1, SetName: young.Name, Operation: unix.NFT_DYNSET_OP_ADD, Timeout: resetAfter},
			}, nft.Drop())},
		)
		wait := []expr.Any{&expr.Verdict{Kind: expr.VerdictGoto, Chain: waits.Chain.Name}}
		drops.Rules = append(drops.Rules,
			// A listening socket would reset it. It would also end a handshake with a SYN
			// cookie, which then takes as long as resetAfter says.
			nft.Rule{Comment: "no beginning, for a listening socket, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), nft.IsTCPWithoutSYN(), nft.SocketIsWildcard(), wait)},
			nft.Rule{Comment: "open here, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), nft.IsTCPWithoutSYN(), hasSocket(), nft.Accept())},
			nft.Rule{Comment: "no beginning, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), nft.IsTCPWithoutSYN(), wait)},
			// Nothing tells what IPVS chose this node for from what a process here listens for.
			nft.Rule{Comment: "chosen by a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), senderIsDirector(), nft.Accept())},
			nft.Rule{Comment: "served here, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), hasSocket(), nft.Accept())},
			nft.Rule{Comment: "service is missing, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), nft.Drop())},
		)
	}
	t.Chains = append(t.Chains, waits, drops)
}

// connectionSet is a set of connections that packets are put into.
func connectionSet(f nft.Family, name string) *nftables.Set {
	return &nftables.Set{
		Table: inetTable(), Name: name + f.Name, KeyByteOrder: binaryutil.BigEndian,
		KeyType: nftables.MustConcatSetType(f.AddressType, nftables.TypeInetService, f.AddressType, nftables.TypeInetService),
		Dynamic: true, HasTimeout: true, Timeout: forgottenAfter, Size: unknownMax,
	}
}

// connection loads both ends of a TCP connection into neighbouring registers.
func connection(f nft.Family) []expr.Any {
	// Registers of 32 bits; the first is where NFT_REG_1 begins.
	words := f.Size / 4
	source, dest := uint32(unix.NFT_REG32_00), unix.NFT_REG32_00+words+1
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.Source, Len: f.Size, DestRegister: source},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 0, Len: 2, DestRegister: source + words},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.Dest, Len: f.Size, DestRegister: dest},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: dest + words},
	}
}
