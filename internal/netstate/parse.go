package netstate

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// UnmarshalText parses the format of MarshalText, and ignores empty lines and other lines that start with
// #. On an unknown token or a duplicate entry it returns ErrText with the line number, and leaves
// the state unchanged.
func (s *State) UnmarshalText(text []byte) error {
	parsed := New()
	lines := strings.Split(string(text), "\n")
	for i, line := range lines {
		if i+1 < len(lines) && strings.HasPrefix(lines[i+1], continuation+" "+perClient) {
			line += strings.TrimPrefix(lines[i+1], continuation)
		}
		tokens := strings.Fields(line)
		if len(tokens) == 0 || strings.HasPrefix(tokens[0], "#") {
			continue
		}
		r := tokenReader{tokens: tokens[1:]}
		switch tokens[0] {
		case "guard":
			r.guard(parsed)
		case "address":
			r.addressEntry(parsed)
		case "service":
			r.service(parsed)
		case "destination":
			r.destination(parsed)
		default:
			r.fail("unknown entry %q", tokens[0])
		}
		if len(r.tokens) > 0 {
			r.fail("unexpected %q", r.tokens[0])
		}
		if r.err != nil {
			return fmt.Errorf("%w: line %d: %w", ErrText, i+1, r.err)
		}
	}
	*s = parsed
	return nil
}

// tokenReader consumes the tokens of a line and keeps the first error.
type tokenReader struct {
	tokens []string
	err    error
}

func (r *tokenReader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
}

func (r *tokenReader) next() string {
	if len(r.tokens) == 0 {
		r.fail("unexpected end of line")
		return ""
	}
	token := r.tokens[0]
	r.tokens = r.tokens[1:]
	return token
}

// optional consumes the next token if it matches.
func (r *tokenReader) optional(token string) bool {
	if len(r.tokens) == 0 || r.tokens[0] != token {
		return false
	}
	r.tokens = r.tokens[1:]
	return true
}

func (r *tokenReader) address() netip.Addr {
	addr, err := netip.ParseAddr(r.next())
	if err != nil {
		r.fail("%w", err)
	}
	return addr
}

func (r *tokenReader) addrPort() (netip.Addr, uint16) {
	ap, err := netip.ParseAddrPort(r.next())
	if err != nil {
		r.fail("%w", err)
	}
	return ap.Addr(), ap.Port()
}

func (r *tokenReader) number(limit uint64) uint64 {
	token := r.next()
	n, err := strconv.ParseUint(token, 0, 64)
	if err != nil || n > limit {
		r.fail("%q is not a number up to %d", token, limit)
	}
	return n
}

// optionalNumber consumes a name and a number, or returns fallback if the name is absent.
func (r *tokenReader) optionalNumber(name string, limit, fallback uint64) uint64 {
	if !r.optional(name) {
		return fallback
	}
	return r.number(limit)
}

// numbered reads one of names, or a number in the form "other-N".
func numbered[T ~uint8](r *tokenReader, other string, names map[string]T) T {
	token := r.next()
	if v, ok := names[token]; ok {
		return v
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(token, other+"-"), 10, 8)
	if err != nil || !strings.HasPrefix(token, other+"-") {
		r.fail("unknown %s %q", other, token)
	}
	return T(n)
}

func (r *tokenReader) protocol() Protocol {
	return numbered(r, "protocol", map[string]Protocol{"TCP": TCP, "UDP": UDP, "SCTP": SCTP})
}

func (r *tokenReader) serviceKey() ServiceKey {
	k := ServiceKey{Marked: r.optional("marked")}
	k.Protocol = r.protocol()
	k.Key.Addr, k.Port = r.addrPort()
	return k
}

func (r *tokenReader) guard(s State) {
	if len(r.tokens) == 1 {
		put(r, s.Guard, GuardKey{VIP: r.address()}, Present{})
		return
	}
	if r.optional("limits") {
		put(r, s.Guard, r.limit(), Present{})
		return
	}
	refuses := r.optional("refuses")
	var k GuardKey
	for _, flag := range k.flags() {
		*flag.set = !refuses && !k.Qualifies() && r.optional(flag.name)
	}
	k.Marked, k.Protocol = !k.Qualifies() && r.optional("marked"), r.protocol()
	r.ports(&k)
	if k.Marked && !refuses && r.optional("for") {
		k.For.Protocol = r.protocol()
		number, err := strconv.ParseUint(r.next(), 10, 16)
		k.For.Number = uint16(number)
		if err != nil || number == 0 {
			r.fail("for needs a protocol and a port")
		}
	}
	if refuses {
		if !r.optional("to") {
			r.fail("to is missing")
		}
		k.Refused = ClientRange(r.next())
		if !k.refuses() {
			r.fail("%q is not an address range of the VIP's family", k.Refused)
		}
	}
	put(r, s.Guard, k, Present{})
}

func (r *tokenReader) limit() GuardKey {
	k := GuardKey{Protocol: r.protocol()}
	r.ports(&k)
	if r.optional("to") {
		k.Limit.PerSecond = uint32(r.number(math.MaxUint32))
	}
	if !k.Limits() || !r.optional("of") {
		r.fail("a limit needs a rate and a port")
	}
	k.Limit.Of = ServicePort{Protocol: r.protocol(), Number: uint16(r.number(math.MaxUint16))}
	k.Limit.PerClient = uint32(r.optionalNumber(perClient, math.MaxUint32, 0))
	return k
}

func (r *tokenReader) ports(k *GuardKey) {
	k.VIP, k.Port = r.addrPort()
	if !k.isService() {
		r.fail("a service without protocol and port")
	}
	if r.optional("through") {
		k.EndPort = uint16(r.number(math.MaxUint16))
		if k.EndPort <= k.Port {
			r.fail("the last port %d is not above the first", k.EndPort)
		}
	}
}

func (r *tokenReader) addressEntry(s State) {
	k, v := AddressKey{Addr: r.address()}, Address{}
	if !r.optional("dev") {
		r.fail("dev is missing")
	}
	k.Link = r.next()
	if r.optional("src") {
		v.Source = r.address()
	}
	put(r, s.Addresses, k, v)
}

func (r *tokenReader) service(s State) {
	k := r.serviceKey()
	v := Service{Scheduler: r.next()}
	v.Flags = SchedulerFlags(r.optionalNumber("flags", math.MaxUint32, 0))
	v.OnePacket = r.optional("one-packet")
	const longest = math.MaxInt64 / uint64(time.Second)
	v.Persistence = time.Duration(r.optionalNumber("persistence", longest, 0)) * time.Second
	v.PersistencePrefix = uint8(r.optionalNumber("prefix", math.MaxUint8, uint64(defaultPrefix(k))))
	put(r, s.Services, k, v)
}

func (r *tokenReader) destination(s State) {
	k := DestinationKey{Service: r.serviceKey()}
	k.Addr, k.Port = r.addrPort()
	v := Destination{Method: numbered(r, "method", map[string]Method{"DR": DR, "TUN": TUN, "NAT": NAT})}
	if !r.optional("weight") {
		r.fail("weight is missing")
	}
	v.Weight = uint32(r.number(math.MaxUint32))
	v.LastWeight = uint32(r.optionalNumber("last", math.MaxUint32, 0))
	v.Upper = uint32(r.optionalNumber("upper", math.MaxUint32, 0))
	v.Lower = uint32(r.optionalNumber("lower", math.MaxUint32, 0))
	put(r, s.Destinations, k, v)
}

func put[K entry, V any](r *tokenReader, entries map[K]V, k K, v V) {
	if r.err != nil {
		return
	}
	if _, twice := entries[k]; twice {
		r.fail("duplicate %s", k)
	}
	entries[k] = v
}
