package firewall

import (
	"bytes"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// matchResult is the three-valued result of a match.
type matchResult int

const (
	noMatch matchResult = iota
	unknown
	matched
)

func resultOf(matches bool) matchResult {
	if matches {
		return matched
	}
	return noMatch
}

// registers models the 64 bytes of nftables registers. Bytes that a rule has not loaded are
// unknown.
type registers struct {
	data  [64]byte
	known [64]bool
}

// registerOffset returns the byte offset of a register. Registers 1 to 4 have 16 bytes each; those
// from 8 on address the same memory in units of 4 bytes (enum nft_registers).
func registerOffset(register uint32) uint32 {
	if register >= unix.NFT_REG32_00 {
		return (register - unix.NFT_REG32_00) * 4
	}
	return (register - 1) * 16
}

// load stores a value in a register. Nil makes the register unknown.
func (r *registers) load(register uint32, value []byte) {
	if register == unix.NFT_REG_VERDICT || registerOffset(register) >= uint32(len(r.data)) {
		return
	}
	from := registerOffset(register)
	// Values are zero-padded to a multiple of 4 bytes.
	size := min((max(len(value), 1)+3)/4*4, len(r.data)-int(from))
	for i := range size {
		r.data[int(from)+i], r.known[int(from)+i] = 0, value != nil
	}
	copy(r.data[from:], value)
}

// read returns the content of a register, or nil if it is unknown.
func (r *registers) read(register, length uint32) []byte {
	if register == unix.NFT_REG_VERDICT || registerOffset(register)+length > uint32(len(r.data)) {
		return nil
	}
	from := registerOffset(register)
	for _, known := range r.known[from:][:length] {
		if !known {
			return nil
		}
	}
	return bytes.Clone(r.data[from:][:length])
}

// evaluation evaluates one rule for a packet.
type evaluation struct {
	packet Packet
	registers
	// elements returns the elements of a set in the rule's table.
	elements func(set string) ([]nftables.SetElement, error)
	// optimistic lets an unknown match succeed, and assumed records that one has.
	optimistic, assumed bool
}

// rule returns the rule's verdict, or nil if it has none or does not match.
func (e *evaluation) rule(exprs []expr.Any) (*expr.Verdict, error) {
	for _, ex := range exprs {
		result, err := matched, error(nil)
		switch ex := ex.(type) {
		case *expr.Verdict:
			return ex, nil
		case *expr.Reject:
			return &expr.Verdict{Kind: expr.VerdictDrop}, nil
		case *expr.Target:
			if ex.Name == "REJECT" {
				return &expr.Verdict{Kind: expr.VerdictDrop}, nil
			}
			continue // LOG, MARK and similar targets do not end the rule.
		case *expr.Lookup:
			if isVerdictMap := ex.IsDestRegSet && ex.DestRegister == unix.NFT_REG_VERDICT; isVerdictMap && e.optimistic {
				return &expr.Verdict{Kind: expr.VerdictAccept}, nil
			}
			result, err = e.lookup(ex)
		default:
			result = e.step(ex)
		}
		givesUp := result == unknown && !e.optimistic
		if err != nil || result == noMatch || givesUp {
			return nil, err
		}
		e.assumed = e.assumed || result == unknown
	}
	return nil, nil
}

// step evaluates an expression that loads or compares.
func (e *evaluation) step(ex expr.Any) matchResult {
	switch ex := ex.(type) {
	case *expr.Meta:
		if !ex.SourceRegister {
			e.load(ex.Register, e.packet.meta(ex.Key))
		}
	case *expr.Payload:
		if ex.OperationType != expr.PayloadWrite {
			e.load(ex.DestRegister, e.packet.payload(ex.Base, ex.Offset, ex.Len))
		}
	case *expr.Ct:
		return e.loadConntrack(ex)
	case *expr.Immediate:
		e.load(ex.Register, ex.Data)
	case *expr.Bitwise:
		e.load(ex.DestRegister, masked(e.read(ex.SourceRegister, ex.Len), ex.Mask, ex.Xor))
	case *expr.Cmp:
		return compare(e.read(ex.Register, uint32(len(ex.Data))), ex.Op, ex.Data)
	case *expr.Range:
		value := e.read(ex.Register, uint32(len(ex.FromData)))
		if value == nil {
			return unknown
		}
		inside := bytes.Compare(value, ex.FromData) >= 0 && bytes.Compare(value, ex.ToData) <= 0
		return resultOf(inside == (ex.Op == expr.CmpOpEq))
	case *expr.Fib:
		e.load(ex.Register, e.packet.fib(ex))
	case *expr.Match:
		return e.match(ex)
	case *expr.Counter, *expr.Log, *expr.Notrack, *expr.Objref:
	default:
		e.registers = registers{} // The expression may load any of them.
		return unknown
	}
	return matched
}

// loadConntrack loads a conntrack property. For an untracked packet, the kernel aborts a rule that
// reads anything but the state (nft_ct_get_eval).
func (e *evaluation) loadConntrack(ct *expr.Ct) matchResult {
	switch {
	case ct.SourceRegister:
	case ct.Key == expr.CtKeySTATE:
		e.load(ct.Register, e.packet.state())
	case !e.packet.Tracked:
		return noMatch
	default:
		e.load(ct.Register, nil)
	}
	return matched
}

func masked(value, mask, xor []byte) []byte {
	if value == nil || len(mask) != len(value) || len(xor) != len(value) {
		return nil
	}
	for i := range value {
		value[i] = value[i]&mask[i] ^ xor[i]
	}
	return value
}

func compare(value []byte, op expr.CmpOp, with []byte) matchResult {
	if value == nil {
		return unknown
	}
	order := bytes.Compare(value, with)
	switch op {
	case expr.CmpOpEq:
		return resultOf(order == 0)
	case expr.CmpOpNeq:
		return resultOf(order != 0)
	case expr.CmpOpLt:
		return resultOf(order < 0)
	case expr.CmpOpLte:
		return resultOf(order <= 0)
	case expr.CmpOpGt:
		return resultOf(order > 0)
	case expr.CmpOpGte:
		return resultOf(order >= 0)
	default:
		return unknown
	}
}

// lookup evaluates a set lookup. Map lookups are not supported.
func (e *evaluation) lookup(l *expr.Lookup) (matchResult, error) {
	if l.IsDestRegSet {
		e.load(l.DestRegister, nil)
		return unknown, nil
	}
	elements, err := e.elements(l.SetName)
	if err != nil || len(elements) == 0 {
		return resultOf(l.Invert), err
	}
	value := e.read(l.SourceRegister, uint32(len(elements[0].Key)))
	if value == nil || len(elements[0].KeyEnd) > 0 {
		return unknown, nil // Concatenated intervals are not supported either.
	}
	return resultOf(contains(elements, value) != l.Invert), nil
}

// contains reports whether a set contains a value. In an interval set, interval ends are elements
// too, and the greatest element that does not exceed the value decides.
func contains(elements []nftables.SetElement, value []byte) bool {
	intervals := slices.ContainsFunc(elements, func(e nftables.SetElement) bool { return e.IntervalEnd })
	var below nftables.SetElement
	for _, e := range elements {
		order := bytes.Compare(e.Key, value)
		if order == 0 && !e.IntervalEnd {
			return true
		}
		if order <= 0 && bytes.Compare(e.Key, below.Key) > 0 {
			below = e
		}
	}
	return intervals && below.Key != nil && !below.IntervalEnd
}

// match evaluates the iptables matches that the rules of ufw and firewalld depend on.
func (e *evaluation) match(m *expr.Match) matchResult {
	const local = uint16(1 << unix.RTN_LOCAL)
	if m.Name == "rpfilter" {
		return e.packet.rpfilter(m.Info)
	}
	switch info := m.Info.(type) {
	case *xt.Comment:
		return matched
	case *xt.Tcp:
		if e.packet.Protocol != netstate.TCP {
			return noMatch
		}
		return e.ports(info.SrcPorts, info.DstPorts, byte(info.InvFlags))
	case *xt.Udp:
		if e.packet.Protocol != netstate.UDP {
			return noMatch
		}
		return e.ports(info.SrcPorts, info.DstPorts, byte(info.InvFlags))
	case *xt.AddrTypeV1:
		if info.Source != 0 || info.Flags != 0 {
			return unknown
		}
		return resultOf(info.Dest&local != 0 && !e.packet.forwarded())
	default:
		return unknown
	}
}

// ports evaluates a port match. Inverted matches and source ports are not supported.
func (e *evaluation) ports(source, dest [2]uint16, inverted byte) matchResult {
	if e.packet.Reply {
		source, dest = dest, source
	}
	if inverted != 0 || source != [2]uint16{0, 0xffff} || !e.packet.portKnown() {
		return unknown
	}
	return resultOf(e.packet.Port >= dest[0] && e.packet.Port <= dest[1])
}
