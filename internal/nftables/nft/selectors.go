package nft

import (
	"net"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Packet metadata, named as in "meta l4proto".
var (
	L4Proto    = meta(expr.MetaKeyL4PROTO, byteType)
	Protocol   = meta(expr.MetaKeyPROTOCOL, uint16Type)
	PacketType = meta(expr.MetaKeyPKTTYPE, byteType)
	Mark       = meta(expr.MetaKeyMARK, hostUint32Type)
	IIF        = meta(expr.MetaKeyIIF, hostUint32Type)
	IIFName    = meta(expr.MetaKeyIIFNAME, nameType)
	IIFType    = meta(expr.MetaKeyIIFTYPE, dataType[uint16]{2, binaryutil.NativeEndian.PutUint16})
	OIF        = meta(expr.MetaKeyOIF, hostUint32Type)
	OIFName    = meta(expr.MetaKeyOIFNAME, nameType)

	NFProto  = meta(expr.MetaKeyNFPROTO, byteType)
	priority = meta(expr.MetaKeyPRIORITY, hostUint32Type)
)

// LoopbackIndex is the index of lo in every network namespace (LOOPBACK_IFINDEX).
const LoopbackIndex = 1

// Properties of a packet's connection, named as in "ct state". An untracked packet has only a state.
var (
	CTState  = conntrack(expr.CtKeySTATE, hostUint32Type)
	CTStatus = conntrack(expr.CtKeySTATUS, hostUint32Type)
	CTMark   = conntrack(expr.CtKeyMARK, hostUint32Type)

	ctDirection = conntrack(expr.CtKeyDIRECTION, byteType)
	ctZone      = conntrack(expr.CtKeyZONE, uint16Type)
)

// Values of CTState.
const (
	StateNew         = expr.CtStateBitNEW
	StateEstablished = expr.CtStateBitESTABLISHED
	StateInvalid     = expr.CtStateBitINVALID
	StateUntracked   = expr.CtStateBitUNTRACKED
)

// Bits of CTStatus (linux/netfilter/nf_conntrack_common.h).
const (
	// StatusConfirmed is missing only for the first packet of a connection.
	StatusConfirmed = 1 << 3
	StatusSNAT      = 1 << 4
	StatusDNAT      = 1 << 5
)

// Route lookups: "fib saddr type", "fib daddr type" and "fib daddr . iif oif".
var (
	SourceType = fib(expr.Fib{FlagSADDR: true, ResultADDRTYPE: true})
	DestType   = fib(expr.Fib{FlagDADDR: true, ResultADDRTYPE: true})
	RouteOnIIF = fib(expr.Fib{FlagDADDR: true, FlagIIF: true, ResultOIF: true})
)

// dataType is the size and the encoding of a selector's constants.
type dataType[T any] struct {
	size   uint32
	encode func(T) []byte
}

var (
	byteType       = dataType[byte]{1, func(b byte) []byte { return []byte{b} }}
	uint16Type     = dataType[uint16]{2, binaryutil.BigEndian.PutUint16}
	uint32Type     = dataType[uint32]{4, binaryutil.BigEndian.PutUint32}
	hostUint32Type = dataType[uint32]{4, Uint32}
	nameType       = dataType[string]{unix.IFNAMSIZ, InterfaceName}
	macType        = dataType[net.HardwareAddr]{6, func(mac net.HardwareAddr) []byte { return mac }}
)

// Uint32 encodes a number in host byte order, as the kernel compares metadata.
func Uint32(v uint32) []byte { return binaryutil.NativeEndian.PutUint32(v) }

// InterfaceName pads the name of an interface to the length that the kernel compares.
func InterfaceName(name string) []byte {
	data := make([]byte, unix.IFNAMSIZ)
	copy(data, name)
	return data
}

func (t dataType[T]) selector(load func(register uint32) Expr, store expr.Any) Selector[T] {
	return Selector[T]{Value{t.size, load}, t.encode, store}
}

func meta[T any](key expr.MetaKey, t dataType[T]) Selector[T] {
	load := func(register uint32) Expr { return Expr{&expr.Meta{Key: key, Register: register}} }
	return t.selector(load, &expr.Meta{Key: key, Register: firstRegister, SourceRegister: true})
}

func conntrack[T any](key expr.CtKey, t dataType[T]) Selector[T] {
	load := func(register uint32) Expr { return Expr{&expr.Ct{Key: key, Register: register}} }
	return t.selector(load, &expr.Ct{Key: key, Register: firstRegister, SourceRegister: true})
}

func fib(query expr.Fib) Selector[uint32] {
	return hostUint32Type.selector(func(register uint32) Expr {
		lookup := query
		lookup.Register = register
		return Expr{&lookup}
	}, nil)
}

func socket(key expr.SocketKey) Selector[byte] {
	return byteType.selector(func(register uint32) Expr { return Expr{&expr.Socket{Key: key, Register: register}} }, nil)
}
