package nft

import (
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// firstRegister holds the value that a match or a statement works on. It overlaps NFT_REG32_00.
const firstRegister = unix.NFT_REG_1

// registerAfter returns the register that follows a value of a size in bytes in firstRegister.
func registerAfter(size uint32) uint32 {
	if size == 0 {
		return firstRegister
	}
	return unix.NFT_REG32_00 + padded(size)/4
}

func padded(size uint32) uint32 { return (size + 3) / 4 * 4 }

// Expr is a sequence of matches and statements. A failed match ends its rule.
type Expr []expr.Any

// All joins matches and statements.
func All(parts ...Expr) Expr { return slices.Concat(parts...) }

// Not inverts the equality comparison, range or set lookup that ends a match. It panics for any other match.
func Not(match Expr) Expr {
	rest := match[:len(match)-1]
	switch last := match[len(rest)].(type) {
	case *expr.Lookup:
		inverted := *last
		inverted.Invert = !last.Invert
		return All(rest, Expr{&inverted})
	case *expr.Range:
		if last.Op == expr.CmpOpEq {
			inverted := *last
			inverted.Op = expr.CmpOpNeq
			return All(rest, Expr{&inverted})
		}
	case *expr.Cmp:
		if last.Op == expr.CmpOpEq {
			return All(rest, compare(expr.CmpOpNeq, last.Data))
		}
		if last.Op == expr.CmpOpNeq {
			return All(rest, compare(expr.CmpOpEq, last.Data))
		}
	}
	panic("nft: the match cannot be inverted")
}

func compare(op expr.CmpOp, data []byte) Expr {
	return Expr{&expr.Cmp{Op: op, Register: firstRegister, Data: data}}
}

// Operand is a Value or a Selector.
type Operand interface{ value() Value }

// Value is data that a rule can look up or assign. A rule ends if its packet has no such data.
type Value struct {
	// size is in bytes. It is 0 for the result of a map, which cannot be part of a Key.
	size uint32
	load func(register uint32) Expr
}

func (v Value) value() Value { return v }

// loadedBy returns the value that expressions leave in firstRegister.
func loadedBy(parts ...Expr) Value { return Value{load: func(uint32) Expr { return All(parts...) }} }

func constant(data []byte) Value {
	return loadedBy(Expr{&expr.Immediate{Register: firstRegister, Data: data}})
}

// Address returns a constant address.
func Address(addr netip.Addr) Value { return constant(addr.AsSlice()) }

// SameKey is the key of the rule's previous set operation, which saves loading it again.
func SameKey() Value { return loadedBy() }

// Key is the concatenation "a . b" of selectors.
func Key(parts ...Operand) Value {
	var loads Expr
	var size uint32
	for _, part := range parts {
		loads = append(loads, part.value().load(registerAfter(size))...)
		size += padded(part.value().size)
	}
	return loadedBy(loads)
}

// Exists matches if the packet has the value. nft omits this match from its listings.
func (v Value) Exists() Expr { return v.load(firstRegister) }

func (v Value) then(next ...expr.Any) Expr { return All(v.load(firstRegister), next) }

// Counted is the same value, and counts the packets that have it.
func (v Value) Counted() Value { return loadedBy(v.then(Counter()...)) }

// In is "value @set".
func (v Value) In(set string) Expr {
	return v.then(&expr.Lookup{SourceRegister: firstRegister, SetName: set})
}

// NotIn is "value != @set".
func (v Value) NotIn(set string) Expr { return Not(v.In(set)) }

// Map is "value map @name".
func (v Value) Map(name string) Value { return loadedBy(v.then(mapLookup(name, firstRegister))) }

// VerdictMap is "value vmap @name".
func (v Value) VerdictMap(name string) Expr { return v.then(mapLookup(name, unix.NFT_REG_VERDICT)) }

func mapLookup(name string, result uint32) *expr.Lookup {
	return &expr.Lookup{SourceRegister: firstRegister, DestRegister: result, IsDestRegSet: true, SetName: name}
}

// AddTo is "add @set { value timeout T }". An existing element keeps its expiry.
func (v Value) AddTo(set string, timeout time.Duration) Expr {
	return v.change(set, unix.NFT_DYNSET_OP_ADD, timeout)
}

// AddToMap is "add @name { value : data }", for a key of at most 32 bytes. An existing element is unchanged.
func (v Value) AddToMap(name string, data Operand) Expr {
	return v.changeMap(name, unix.NFT_DYNSET_OP_ADD, data)
}

// DeleteFromMap is "delete @name { value : data }". The kernel requires the data, but ignores it.
func (v Value) DeleteFromMap(name string, data Operand) Expr {
	return v.changeMap(name, dynsetDelete, data)
}

func (v Value) changeMap(name string, operation uint32, data Operand) Expr {
	change := &expr.Dynset{SrcRegKey: firstRegister, SrcRegData: unix.NFT_REG_3, SetName: name, Operation: operation}
	return v.then(append(data.value().load(change.SrcRegData), change)...)
}

// UpdateIn is "update @set { value timeout T }", which also restarts the timeout of an existing element.
func (v Value) UpdateIn(set string, timeout time.Duration) Expr {
	return v.change(set, unix.NFT_DYNSET_OP_UPDATE, timeout)
}

// OverRateIn is "update @set { value limit rate over N/second burst N packets }". Each element has its own
// limit, and keeps the rate that it was added with. A value that finds no room in the set does not match.
func (v Value) OverRateIn(set string, perSecond uint32) Expr {
	return v.then(&expr.Dynset{SrcRegKey: firstRegister, SetName: set, Operation: unix.NFT_DYNSET_OP_UPDATE, Exprs: OverRate(perSecond)})
}

// dynsetDelete is NFT_DYNSET_OP_DELETE, since Linux 5.4.
const dynsetDelete = 2

// DeleteFrom is "delete @set { value }".
func (v Value) DeleteFrom(set string) Expr {
	return v.change(set, dynsetDelete, DefaultTimeout)
}

// DefaultTimeout selects the timeout of the set.
const DefaultTimeout time.Duration = 0

func (v Value) change(set string, operation uint32, timeout time.Duration) Expr {
	return v.then(&expr.Dynset{SrcRegKey: firstRegister, SetName: set, Operation: operation, Timeout: timeout})
}

// Selector is a Value that can be compared with constants of type T.
type Selector[T any] struct {
	Value
	encode func(T) []byte
	// store is nil for a selector that cannot be set.
	store expr.Any
}

// Is is "selector value".
func (s Selector[T]) Is(value T) Expr { return s.then(compare(expr.CmpOpEq, s.encode(value))...) }

// IsNot is "selector != value".
func (s Selector[T]) IsNot(value T) Expr { return Not(s.Is(value)) }

// Above is "selector > value". Like Between, it needs a selector in network byte order.
func (s Selector[T]) Above(value T) Expr { return s.then(compare(expr.CmpOpGt, s.encode(value))...) }

// Between is "selector first-last".
func (s Selector[T]) Between(first, last T) Expr {
	return s.then(&expr.Range{Op: expr.CmpOpEq, Register: firstRegister, FromData: s.encode(first), ToData: s.encode(last)})
}

// HasAny is "selector & bits != 0".
func (s Selector[T]) HasAny(bits T) Expr {
	return s.And(bits).then(compare(expr.CmpOpNeq, make([]byte, s.size))...)
}

// And is "selector & mask".
func (s Selector[T]) And(mask T) Selector[T] { return s.bitwise(s.encode(mask), make([]byte, s.size)) }

// Or is "selector | bits".
func (s Selector[T]) Or(bits T) Selector[T] { return s.Replace(bits, bits) }

// Replace is "selector & ~mask | bits".
func (s Selector[T]) Replace(mask, bits T) Selector[T] {
	return s.bitwise(complement(s.encode(mask)), s.encode(bits))
}

// Xor is "selector ^ bits".
func (s Selector[T]) Xor(bits T) Selector[T] {
	return s.bitwise(complement(make([]byte, s.size)), s.encode(bits))
}

func (s Selector[T]) bitwise(mask, xor []byte) Selector[T] {
	load := func(register uint32) Expr {
		return append(s.load(register), &expr.Bitwise{SourceRegister: register, DestRegister: register, Len: s.size, Mask: mask, Xor: xor})
	}
	return Selector[T]{Value: Value{s.size, load}, encode: s.encode}
}

func complement(data []byte) []byte {
	inverted := make([]byte, len(data))
	for i, b := range data {
		inverted[i] = ^b
	}
	return inverted
}

// Set is "selector set constant".
func (s Selector[T]) Set(value T) Expr { return s.SetTo(constant(s.encode(value))) }

// SetTo is "selector set value". Both must have the same size.
func (s Selector[T]) SetTo(source Operand) Expr { return source.value().then(s.store) }
