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

// answer is whether something holds.
type answer int

const (
	no answer = iota
	perhaps
	yes
)

func answerOf(holds bool) answer {
	if holds {
		return yes
	}
	return no
}

// registers are nftables' (64 bytes). What a rule did not load there is not known.
type registers struct {
	data  [64]byte
	known [64]bool
}

// at returns the place of a register: 1 to 4 have 16 bytes, those from 8 on are the
// same in pieces of 4 (enum nft_registers).
func at(register uint32) uint32 {
	if register >= unix.NFT_REG32_00 {
		return (register - unix.NFT_REG32_00) * 4
	}
	return (register - 1) * 16
}

// load puts a value in; nil makes the register unknown.
func (r *registers) load(register uint32, value []byte) {
	if register == unix.NFT_REG_VERDICT || at(register) >= uint32(len(r.data)) {
		return
	}
	from := at(register)
	// A value fills whole pieces of 4 bytes, with zeros.
	size := min((max(len(value), 1)+3)/4*4, len(r.data)-int(from))
	for i := range size {
		r.data[int(from)+i], r.known[int(from)+i] = 0, value != nil
	}
	copy(r.data[from:], value)
}

// read returns what is in a register; nil if that is not known.
func (r *registers) read(register, length uint32) []byte {
	if register == unix.NFT_REG_VERDICT || at(register)+length > uint32(len(r.data)) {
		return nil
	}
	from := at(register)
	for _, known := range r.known[from:][:length] {
		if !known {
			return nil
		}
	}
	return bytes.Clone(r.data[from:][:length])
}

// evaluation looks whether a rule matches a packet.
type evaluation struct {
	packet Packet
	registers
	// elements returns those of a set of the rule's table.
	elements func(set string) ([]nftables.SetElement, error)
}

// rule returns the verdict of a rule for the packet, nil if it has none or does not
// surely match.
func (e *evaluation) rule(exprs []expr.Any) (*expr.Verdict, error) {
	for _, one := range exprs {
		holds, err := yes, error(nil)
		switch one := one.(type) {
		case *expr.Verdict:
			return one, nil
		case *expr.Reject:
			return &expr.Verdict{Kind: expr.VerdictDrop}, nil
		case *expr.Target:
			if one.Name == "REJECT" {
				return &expr.Verdict{Kind: expr.VerdictDrop}, nil
			}
			continue // LOG, MARK and such go on
		case *expr.Lookup:
			holds, err = e.lookup(one)
		default:
			holds = e.step(one)
		}
		if err != nil || holds != yes {
			return nil, err
		}
	}
	return nil, nil
}

// step performs what loads or compares.
func (e *evaluation) step(one expr.Any) answer {
	switch one := one.(type) {
	case *expr.Meta:
		if !one.SourceRegister {
			e.load(one.Register, e.packet.meta(one.Key))
		}
	case *expr.Payload:
		if one.OperationType != expr.PayloadWrite {
			e.load(one.DestRegister, e.packet.payload(one.Base, one.Offset, one.Len))
		}
	case *expr.Ct:
		return e.track(one)
	case *expr.Immediate:
		e.load(one.Register, one.Data)
	case *expr.Bitwise:
		e.load(one.DestRegister, masked(e.read(one.SourceRegister, one.Len), one.Mask, one.Xor))
	case *expr.Cmp:
		return compare(e.read(one.Register, uint32(len(one.Data))), one.Op, one.Data)
	case *expr.Range:
		value := e.read(one.Register, uint32(len(one.FromData)))
		if value == nil {
			return perhaps
		}
		inside := bytes.Compare(value, one.FromData) >= 0 && bytes.Compare(value, one.ToData) <= 0
		return answerOf(inside == (one.Op == expr.CmpOpEq))
	case *expr.Match:
		return e.match(one.Info)
	case *expr.Counter, *expr.Log, *expr.Notrack, *expr.Objref:
	default:
		return perhaps
	}
	return yes
}

// track loads what connection tracking says. Of an untracked packet that is its state
// only: the kernel breaks a rule off that asks for anything else (nft_ct_get_eval).
func (e *evaluation) track(ct *expr.Ct) answer {
	switch {
	case ct.SourceRegister:
	case ct.Key == expr.CtKeySTATE:
		e.load(ct.Register, e.packet.state())
	case !e.packet.Tracked:
		return no
	default:
		e.load(ct.Register, nil)
	}
	return yes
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

func compare(value []byte, op expr.CmpOp, with []byte) answer {
	if value == nil {
		return perhaps
	}
	order := bytes.Compare(value, with)
	switch op {
	case expr.CmpOpEq:
		return answerOf(order == 0)
	case expr.CmpOpNeq:
		return answerOf(order != 0)
	case expr.CmpOpLt:
		return answerOf(order < 0)
	case expr.CmpOpLte:
		return answerOf(order <= 0)
	case expr.CmpOpGt:
		return answerOf(order > 0)
	case expr.CmpOpGte:
		return answerOf(order >= 0)
	default:
		return perhaps
	}
}

// lookup looks a value up in a set. What a map answers is not known here.
func (e *evaluation) lookup(l *expr.Lookup) (answer, error) {
	if l.IsDestRegSet {
		e.load(l.DestRegister, nil)
		return perhaps, nil
	}
	elements, err := e.elements(l.SetName)
	if err != nil || len(elements) == 0 {
		return answerOf(l.Invert), err
	}
	value := e.read(l.SourceRegister, uint32(len(elements[0].Key)))
	if value == nil || len(elements[0].KeyEnd) > 0 {
		return perhaps, nil // or concatenated intervals
	}
	return answerOf(contains(elements, value) != l.Invert), nil
}

// contains says whether a value is in a set. If it is one of intervals their ends are
// elements too, and the highest element that is not above the value decides.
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

// match answers for matches of iptables that ufw's rules depend on.
func (e *evaluation) match(info xt.InfoAny) answer {
	const local = uint16(1 << unix.RTN_LOCAL)
	switch info := info.(type) {
	case *xt.Comment:
		return yes
	case *xt.Tcp:
		if e.packet.Protocol != netstate.TCP {
			return no
		}
		return e.ports(info.SrcPorts, info.DstPorts, byte(info.InvFlags))
	case *xt.Udp:
		if e.packet.Protocol != netstate.UDP {
			return no
		}
		return e.ports(info.SrcPorts, info.DstPorts, byte(info.InvFlags))
	case *xt.AddrTypeV1:
		if info.Source != 0 || info.Flags != 0 {
			return perhaps
		}
		return answerOf(info.Dest&local != 0)
	default:
		return perhaps
	}
}

// ports answers for the ports of a match. Anything that is inverted is not known here.
func (e *evaluation) ports(source, dest [2]uint16, inverted byte) answer {
	if inverted != 0 || source != [2]uint16{0, 0xffff} {
		return perhaps
	}
	return answerOf(e.packet.Port >= dest[0] && e.packet.Port <= dest[1])
}
