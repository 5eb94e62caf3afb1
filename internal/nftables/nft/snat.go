package nft

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// SNAT is "snat to address:first-last". A packet keeps its port if that is in the range and free.
func SNAT(to netip.Addr, ports netstate.SourcePorts) Expr {
	last := &expr.Immediate{Register: unix.NFT_REG_3, Data: uint16Type.encode(ports.Last)}
	return constant(uint16Type.encode(ports.First)).then(All(Expr{last}, snat(to, last.Register))...)
}

// RandomSNAT is SNAT with "fully-random".
func RandomSNAT(to netip.Addr, ports netstate.SourcePorts) Expr {
	statement := SNAT(to, ports)
	statement[len(statement)-1].(*expr.NAT).FullyRandom = true
	return statement
}

// SNATToPort is "snat to address:port".
func SNATToPort(to netip.Addr, port Value) Expr { return port.then(snat(to, 0)...) }

// snat expects the first port in firstRegister.
func snat(to netip.Addr, lastPortRegister uint32) Expr {
	address := &expr.Immediate{Register: unix.NFT_REG_2, Data: to.AsSlice()}
	return Expr{address, &expr.NAT{
		Type: expr.NATTypeSourceNAT, Family: uint32(FamilyOf(to).TableFamily),
		RegAddrMin: address.Register, RegProtoMin: firstRegister, RegProtoMax: lastPortRegister,
	}}
}

// AddressPortType is the key type of an AddressPort.
func (f Family) AddressPortType() nftables.SetDatatype {
	return nftables.MustConcatSetType(f.AddressType, nftables.TypeInetService)
}

// AddressPort encodes the set key "address . port".
func AddressPort(addr netip.Addr, port uint16) []byte {
	return append(binary.BigEndian.AppendUint16(addr.AsSlice(), port), 0, 0)
}

// PortsElement returns the element "address . first-last" of a RangeSet.
func PortsElement(addr netip.Addr, ports netstate.SourcePorts) nftables.SetElement {
	return nftables.SetElement{Key: AddressPort(addr, ports.First), KeyEnd: AddressPort(addr, ports.Last)}
}

// ParsePortsElement is the inverse of PortsElement. It returns the zero Addr for any other element.
func ParsePortsElement(e nftables.SetElement) (netip.Addr, netstate.SourcePorts) {
	port := len(e.Key) - 4
	if port < 0 || len(e.KeyEnd) != len(e.Key) {
		return netip.Addr{}, netstate.SourcePorts{}
	}
	addr, _ := netip.AddrFromSlice(e.Key[:port])
	return addr, netstate.SourcePorts{First: binary.BigEndian.Uint16(e.Key[port:]), Last: binary.BigEndian.Uint16(e.KeyEnd[port:])}
}

// ShortTimeouts returns a "ct timeout" object, with which conntrack forgets closed and unanswered TCP connections after
// some time. The other states get the kernel's default timeouts.
func ShortTimeouts(table *nftables.Table, name string, closed, unanswered time.Duration) *nftables.NamedObj {
	const fiveDays = 5 * 24 * 60 * 60 // The library's default is 12 hours.
	policy := expr.CtStatePolicyTimeout{
		expr.CtStateTCPSYNSENT:     uint32(unanswered.Seconds()),
		expr.CtStateTCPESTABLISHED: fiveDays,
		expr.CtStateTCPTIMEWAIT:    uint32(closed.Seconds()),
		expr.CtStateTCPCLOSE:       uint32(closed.Seconds()),
	}
	return &nftables.NamedObj{
		Table: table, Name: name, Type: nftables.ObjTypeCtTimeout,
		Obj: &expr.CtTimeout{L3Proto: unix.NFPROTO_IPV4, L4Proto: unix.IPPROTO_TCP, Policy: policy}, // The kernel ignores the family.
	}
}

// SetTimeout is "ct timeout set name".
func SetTimeout(timeout *nftables.NamedObj) Expr {
	return Expr{&expr.Objref{Type: int(timeout.Type), Name: timeout.Name}}
}

// HasTimeouts reports whether the kernel supports both ShortTimeouts and OverBurst.
func (n Namespace) HasTimeouts() (bool, error) {
	timeouts := probe{queue: func(conn *nftables.Conn) error {
		return inProbeTable(conn, nftables.TableFamilyINet, func(table *nftables.Table) error {
			conn.AddObj(ShortTimeouts(table, "probe", time.Second, time.Second))
			return nil
		})
	}}
	return n.try(timeouts, probe{queue: probeRule(nftables.TableFamilyINet, OverRate(1))})
}
