package guard

import (
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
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
func (t *table) dropMissing(lacking Modules) {
	waits, drops := waiting.in(inetTable()), missing.in(inetTable())
	for _, f := range families {
		seen, young := f.connectionSet("unknown"), f.connectionSet("young")
		t.sets = append(t.sets, set{set: seen}, set{set: young})
		if lacking.HasAny(ModuleSocket) {
			continue
		}
		waits.rules = append(waits.rules,
			rule{"unknown for long enough, IPv" + f.name, concat(f.is(), f.connection(), []expr.Any{
				&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: seen.Name},
				&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: young.Name, Invert: true},
			}, accept())},
			rule{"unknown since a moment, IPv" + f.name, concat(f.is(), f.connection(), []expr.Any{
				&expr.Dynset{SrcRegKey: unix.NFT_REG_1, SetName: seen.Name, Operation: unix.NFT_DYNSET_OP_ADD, Timeout: forgottenAfter},
				&expr.Dynset{SrcRegKey: unix.NFT_REG_1, SetName: young.Name, Operation: unix.NFT_DYNSET_OP_ADD, Timeout: resetAfter},
			}, drop())},
		)
		wait := []expr.Any{&expr.Verdict{Kind: expr.VerdictGoto, Chain: waits.chain.Name}}
		drops.rules = append(drops.rules,
			// A listening socket would reset it. It would also end a handshake with a SYN
			// cookie, which then takes as long as resetAfter says.
			rule{"no beginning, for a listening socket, IPv" + f.name, concat(f.is(), f.isService(), isTCPWithoutSYN(), socketIsWildcard(), wait)},
			rule{"open here, IPv" + f.name, concat(f.is(), f.isService(), isTCPWithoutSYN(), hasSocket(), accept())},
			rule{"no beginning, IPv" + f.name, concat(f.is(), f.isService(), isTCPWithoutSYN(), wait)},
			// Nothing tells what IPVS chose this node for from what a process here listens for.
			rule{"chosen by a director, IPv" + f.name, concat(f.is(), f.isService(), senderIsDirector(), accept())},
			rule{"served here, IPv" + f.name, concat(f.is(), f.isService(), hasSocket(), accept())},
			rule{"service is missing, IPv" + f.name, concat(f.is(), f.isService(), drop())},
		)
	}
	t.chains = append(t.chains, waits, drops)
}

// connectionSet is a set of connections that packets are put into.
func (f family) connectionSet(name string) *nftables.Set {
	return &nftables.Set{
		Table: inetTable(), Name: name + f.name, KeyByteOrder: binaryutil.BigEndian,
		KeyType: nftables.MustConcatSetType(f.addressType, nftables.TypeInetService, f.addressType, nftables.TypeInetService),
		Dynamic: true, HasTimeout: true, Timeout: forgottenAfter, Size: unknownMax,
	}
}

// connection loads both ends of a TCP connection into neighbouring registers.
func (f family) connection() []expr.Any {
	// Registers of 32 bits; the first is where NFT_REG_1 begins.
	words := f.size / 4
	source, dest := uint32(unix.NFT_REG32_00), unix.NFT_REG32_00+words+1
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.source, Len: f.size, DestRegister: source},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 0, Len: 2, DestRegister: source + words},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.dest, Len: f.size, DestRegister: dest},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: dest + words},
	}
}
