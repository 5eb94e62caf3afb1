package nft

import (
	"slices"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// reg is the register that the expressions of this package load, compare and store.
const reg = unix.NFT_REG_1

// Concat joins expressions into a match or a rule.
func Concat(parts ...[]expr.Any) []expr.Any { return slices.Concat(parts...) }

// Uint32 encodes a number in host byte order, as the kernel compares metadata.
func Uint32(v uint32) []byte { return binaryutil.NativeEndian.PutUint32(v) }

// Load loads a constant.
func Load(data []byte) []expr.Any { return []expr.Any{&expr.Immediate{Register: reg, Data: data}} }

// LoadMeta loads packet metadata.
func LoadMeta(key expr.MetaKey) []expr.Any { return []expr.Any{&expr.Meta{Key: key, Register: reg}} }

// StoreMeta sets packet metadata to the loaded value.
func StoreMeta(key expr.MetaKey) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: reg, SourceRegister: true}}
}

// LoadConntrack loads a property of the packet's connection.
func LoadConntrack(key expr.CtKey) []expr.Any { return []expr.Any{&expr.Ct{Key: key, Register: reg}} }

// StoreConntrack sets a property of the packet's connection to the loaded value.
func StoreConntrack(key expr.CtKey) []expr.Any {
	return []expr.Any{&expr.Ct{Key: key, Register: reg, SourceRegister: true}}
}

// LoadPayload loads bytes of a header.
func LoadPayload(base expr.PayloadBase, offset, length uint32) []expr.Any {
	return []expr.Any{&expr.Payload{Base: base, Offset: offset, Len: length, DestRegister: reg}}
}

// Bitwise replaces the loaded value with value&mask ^ xor.
func Bitwise(mask, xor []byte) []expr.Any {
	return []expr.Any{&expr.Bitwise{SourceRegister: reg, DestRegister: reg, Len: uint32(len(mask)), Mask: mask, Xor: xor}}
}

// Mask clears the bits of the loaded value that are not in mask.
func Mask(mask []byte) []expr.Any { return Bitwise(mask, make([]byte, len(mask))) }

// Compare matches if the loaded value has the relation op to data.
func Compare(op expr.CmpOp, data []byte) []expr.Any {
	return []expr.Any{&expr.Cmp{Op: op, Register: reg, Data: data}}
}

// Equals matches if the loaded value equals data.
func Equals(data []byte) []expr.Any { return Compare(expr.CmpOpEq, data) }

// HasBits matches if the loaded value has any bit of mask set.
func HasBits(mask []byte) []expr.Any {
	return Concat(Mask(mask), Compare(expr.CmpOpNeq, make([]byte, len(mask))))
}

// InSet matches if the loaded value is in the named set.
func InSet(name string) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, SetName: name}}
}

// MapLookup replaces the loaded key with its value in the named map. A missing key does not match.
func MapLookup(name string) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: reg, DestRegister: reg, IsDestRegSet: true, SetName: name}}
}

// Not inverts the equality comparison or set lookup that ends a match. It modifies its argument.
func Not(match []expr.Any) []expr.Any {
	switch last := match[len(match)-1].(type) {
	case *expr.Cmp:
		last.Op = map[expr.CmpOp]expr.CmpOp{expr.CmpOpEq: expr.CmpOpNeq, expr.CmpOpNeq: expr.CmpOpEq}[last.Op]
	case *expr.Lookup:
		last.Invert = !last.Invert
	}
	return match
}

// Counter counts packets and bytes.
func Counter() []expr.Any { return []expr.Any{&expr.Counter{}} }

// Accept ends the chain. Later chains still see the packet.
func Accept() []expr.Any { return []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}} }

// Drop counts and drops a packet.
func Drop() []expr.Any { return []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}} }

// Masquerade translates the source to an address of the outgoing interface.
func Masquerade() []expr.Any { return []expr.Any{&expr.Masq{}} }

// NoTrack exempts a packet from connection tracking.
func NoTrack() []expr.Any { return []expr.Any{&expr.Notrack{}} }

// Retrack undoes NoTrack. The only statement that can do so sets the packet's conntrack zone
// (nft_ct_set_zone_eval in nft_ct.c), here to the default zone.
func Retrack() []expr.Any { return Concat(Load(make([]byte, 2)), StoreConntrack(expr.CtKeyZONE)) }

// DupTo sends a copy of the packet through an interface to the neighbor whose address is loaded.
func DupTo(index int) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_2, Data: Uint32(uint32(index))},
		&expr.Dup{RegAddr: reg, RegDev: unix.NFT_REG_2, IsRegDevSet: true},
	}
}
