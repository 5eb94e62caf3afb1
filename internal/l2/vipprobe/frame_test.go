package vipprobe

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var cmpSegments = cmp.Options{cmp.AllowUnexported(segment{}, response{}), cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })}

// drawSegment generates a segment of either family.
func drawSegment(t *rapid.T) segment {
	size := rapid.SampledFrom([]int{4, 16}).Draw(t, "size")
	end := func(name string) netip.AddrPort {
		addr, _ := netip.AddrFromSlice(rapid.SliceOfN(rapid.Byte(), size, size).Draw(t, name))
		return netip.AddrPortFrom(addr, rapid.Uint16().Draw(t, name+" port"))
	}
	mac := func(name string) [6]byte { return [6]byte(rapid.SliceOfN(rapid.Byte(), 6, 6).Draw(t, name)) }
	return segment{
		fromMAC: mac("from MAC"), toMAC: mac("to MAC"), from: end("from"), to: end("to"),
		seq: rapid.Uint32().Draw(t, "seq"), ack: rapid.Uint32().Draw(t, "ack"),
		flags: rapid.SampledFrom([]byte{flagSYN, flagRST, flagSYN | flagACK}).Draw(t, "flags"),
	}
}

func TestSegmentRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawSegment(t)
		got, ok := parse(want.marshal())
		if diff := cmp.Diff(response{segment: want}, got, cmpSegments); !ok || diff != "" {
			t.Errorf("parse() is %t (-want +got):\n%s", ok, diff)
		}
	})
}

// icmpAbout returns an ICMP error that quotes a segment.
func icmpAbout(s segment, kind, code byte) []byte {
	frame := s.marshal()
	header := frame[ethernetLen:][:ipv4Len]
	if s.to.Addr().Is6() {
		header = frame[ethernetLen:][:ipv6Len]
	}
	lost := frame[ethernetLen:][:len(header)+8]
	reply := append([]byte{}, frame[:ethernetLen]...)
	reply = append(reply, header...)
	if s.to.Addr().Is6() {
		reply[ethernetLen+6] = 58
	} else {
		reply[ethernetLen+9] = 1
	}
	return append(append(reply, kind, code, 0, 0, 0, 0, 0, 0), lost...)
}

func TestParseICMPError(t *testing.T) {
	from4, to4 := netip.MustParseAddrPort("192.0.2.3:40000"), netip.MustParseAddrPort("192.0.2.100:80")
	from6, to6 := netip.MustParseAddrPort("[2001:db8::3]:40000"), netip.MustParseAddrPort("[2001:db8::100]:80")
	for name, c := range map[string]struct {
		from, to   netip.AddrPort
		kind, code byte
		ok         bool
		prohibited bool
	}{
		"admin prohibited, IPv4":      {from4, to4, 3, 13, true, true},
		"host prohibited, IPv4":       {from4, to4, 3, 10, true, true},
		"port unreachable, IPv4":      {from4, to4, 3, 3, true, false},
		"time exceeded, IPv4":         {from4, to4, 11, 0, false, false},
		"admin prohibited, IPv6":      {from6, to6, 1, 1, true, true},
		"port unreachable, IPv6":      {from6, to6, 1, 4, true, false},
		"packet too big, IPv6":        {from6, to6, 2, 0, false, false},
		"IPv4 type in an IPv6 packet": {from6, to6, 3, 13, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := segment{from: c.from, to: c.to, seq: 7, flags: flagSYN}
			got, ok := parse(icmpAbout(s, c.kind, c.code))
			if ok != c.ok || got.icmpError != c.ok || got.prohibited != c.prohibited {
				t.Fatalf("parse() = %+v, %t", got, ok)
			}
			if ok && (got.from != c.from || got.to != c.to || got.seq != 7) {
				t.Errorf("quoted segment: %v to %v, seq %d", got.from, got.to, got.seq)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	s := segment{from: netip.MustParseAddrPort("192.0.2.3:40000"), to: netip.MustParseAddrPort("192.0.2.100:80"), seq: 7, flags: flagSYN}
	f.Add(s.marshal())
	f.Add(icmpAbout(s, 3, 13))
	s.from, s.to = netip.MustParseAddrPort("[2001:db8::3]:40000"), netip.MustParseAddrPort("[2001:db8::100]:80")
	f.Add(s.marshal())
	f.Add(icmpAbout(s, 1, 1))
	f.Fuzz(func(t *testing.T, frame []byte) {
		if h, ok := parse(frame); ok && (!h.from.IsValid() || !h.to.IsValid()) {
			t.Errorf("parse() = %+v", h)
		}
	})
}
