package capture

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var testMAC = ethernet.MAC{2, 0, 0, 0, 0, 1}

// hosts are the ends of a flow in one family.
type hosts struct{ client, vip, server, stranger netip.AddrPort }

func hostsIn(format string) hosts {
	at := func(host, port int) netip.AddrPort { return netip.MustParseAddrPort(fmt.Sprintf(format, host, port)) }
	return hosts{client: at(1, 40000), vip: at(2, 80), server: at(3, 8080), stranger: at(4, 50000)}
}

var families = []hosts{hostsIn("192.0.2.%d:%d"), hostsIn("[2001:db8::%d]:%d")}

func (h hosts) queries() []telemetry.TraceQuery {
	target := telemetry.Target{VIP: h.vip.Addr(), Port: h.vip.Port(), Protocol: "TCP"}
	return []telemetry.TraceQuery{{Target: target, Client: h.client.Addr()}, {Target: target, ClientPort: h.client.Port()}}
}

func (h hosts) recorder(q telemetry.TraceQuery) *recorder {
	return &recorder{query: q, servers: []netip.Addr{h.server.Addr()}, linkName: func(int) string { return "eth0" }}
}

func ip(from, to netip.AddrPort, protocol uint32, body []byte) []byte {
	header := []byte{0x60, 0, 0, 0, byte(len(body) >> 8), byte(len(body)), byte(protocol), 64}
	if length := ipv4HeaderLen + len(body); from.Addr().Is4() {
		header = []byte{0x45, 0, byte(length >> 8), byte(length), 0, 0, 0, 0, 64, byte(protocol), 0, 0}
	}
	return slices.Concat(header, from.Addr().AsSlice(), to.Addr().AsSlice(), body)
}

func segment(from, to netip.AddrPort, flags byte, seq, ack uint32, payload int) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(from.Port())<<16|uint32(to.Port()))
	b = binary.BigEndian.AppendUint64(b, uint64(seq)<<32|uint64(ack))
	return ip(from, to, 6, slices.Concat(b, []byte{5 << 4, flags}, make([]byte, 6+payload)))
}

func syn(from, to netip.AddrPort) []byte { return segment(from, to, flagSYN, 0, 0, 0) }

func framed(packet []byte) []byte {
	etherType := map[byte]uint32{4: ipv4.etherType, 6: ipv6.etherType}[packet[0]>>4]
	return slices.Concat(testMAC[:], testMAC[:], binary.BigEndian.AppendUint16(nil, uint16(etherType)), packet)
}

func incoming(b []byte) frame {
	return frame{Frame: b[:min(len(b), snapLen)], HeaderLen: ethernet.HeaderLen, Length: len(b) - ethernet.HeaderLen, Interface: 1}
}

// sample is a frame that follows the client's SYN. want is its summary, or "" if it belongs to other traffic.
type sample struct {
	name  string
	frame []byte
	want  string
}

func (h hosts) samples() []sample {
	l := layoutOf(h.vip.Addr())
	tooBig := map[layout][]byte{ipv4: {3, 4, 0, 0, 0, 0, 5, 0}, ipv6: {2, 0, 0, 0, 0, 0, 5, 0}}[l]
	icmp := func(quoted []byte) []byte { return ip(h.stranger, h.vip, l.icmp, slices.Concat(tooBig, quoted)) }
	tunnel := func(outer hosts, inner []byte) []byte { return ip(outer.stranger, outer.server, l.tunnel, inner) }
	udp := syn(h.client, h.vip)
	udp[l.protocol] = 17
	return []sample{
		{"reply", framed(segment(h.vip, h.client, flagSYN|flagACK, 0, 1, 0)), "SYN-ACK back"},
		{"data", framed(segment(h.client, h.vip, flagACK, 1, 1, 1000)), "data"},
		{"to the server", framed(syn(h.client, h.server)), "SYN translated"},
		{"from the server", framed(segment(h.server, h.client, flagRST|flagACK, 0, 1, 0)), "RST back translated"},
		{"IPv4 tunnel", framed(tunnel(families[0], syn(h.client, h.vip))), "SYN tunneled"},
		{"IPv6 tunnel", framed(tunnel(families[1], syn(h.client, h.vip))), "SYN tunneled"},
		{"ICMP", framed(icmp(syn(h.vip, h.client))), "ICMP too big"},
		{"tunneled ICMP", framed(tunnel(h, icmp(syn(h.vip, h.client)))), "ICMP too big tunneled"},
		{"resolution", ethernet.Directed(testMAC, h.client.Addr(), h.vip.Addr(), testMAC), "resolution"},
		{"another client", framed(syn(h.stranger, h.vip)), ""},
		{"another port", framed(syn(h.client, netip.AddrPortFrom(h.vip.Addr(), 81))), ""},
		{"another protocol", framed(udp), ""},
		{"another destination", framed(syn(h.client, h.stranger)), ""},
		{"another client's tunnel", framed(tunnel(h, syn(h.stranger, h.vip))), ""},
		{"another client's ICMP", framed(icmp(syn(h.vip, h.stranger))), ""},
		{"another resolution", ethernet.Directed(testMAC, h.client.Addr(), h.server.Addr(), testMAC), ""},
	}
}

func summary(trace telemetry.Trace) string {
	text := ""
	for _, flow := range trace.Flows {
		for _, p := range flow.Packets {
			text += strings.Repeat(" "+string(p.Kind), p.Count)
			for i, is := range []bool{p.ToClient, p.Translated, p.Tunneled} {
				if is {
					text += []string{" back", " translated", " tunneled"}[i]
				}
			}
		}
	}
	return strings.TrimSpace(text + strings.Repeat(" resolution", len(trace.Resolutions)))
}

func TestRecorderReportsOnlyTheQueriedFlows(t *testing.T) {
	for _, h := range families {
		direct := sample{"a direct connection to the server", framed(syn(netip.AddrPortFrom(h.client.Addr(), 40001), h.server)), ""}
		probe := sample{"a director's probe", ethernet.Request(testMAC, h.stranger.Addr(), h.vip.Addr()), ""}
		for _, q := range h.queries() {
			for _, s := range append(h.samples(), direct, probe) {
				r := h.recorder(q)
				r.add(incoming(framed(syn(h.client, h.vip))), time.Time{})
				r.add(incoming(s.frame), time.Time{})
				if got, want := summary(r.result(time.Time{}, nil)), strings.TrimSpace("SYN "+s.want); got != want {
					t.Errorf("%v, %s: got %q, want %q", q, s.name, got, want)
				}
			}
		}
	}
}

func TestStalls(t *testing.T) {
	h := families[0]
	up := func(seq, ack uint32, payload int) []byte { return segment(h.client, h.vip, flagACK, seq, ack, payload) }
	down := func(seq uint32, payload int) []byte { return segment(h.vip, h.client, flagACK, seq, 1, payload) }
	full := down(1, 1460)
	for name, tc := range map[string]struct {
		packets          [][]byte
		stalled, missing int
	}{
		"a download":            {packets: [][]byte{full, down(1461, 1460), down(2921, 1460)}},
		"one retransmission":    {packets: [][]byte{full, full}},
		"keepalives":            {packets: [][]byte{down(1, 1), down(1, 1), down(1, 1)}},
		"a black hole":          {packets: [][]byte{full, down(1461, 10), up(1, 1, 0), full, full, up(1, 1, 0), full}, stalled: 1500},
		"a late acknowledgment": {packets: [][]byte{full, full, full, up(1, 1461, 0)}},
		"only the last segment": {packets: [][]byte{up(1461, 1, 300)}, missing: 1460},
		"a stalled upload":      {packets: [][]byte{up(1, 1, 1460), up(1, 1, 1460), up(1, 1, 1460)}, stalled: 1500},
		"an answered upload":    {packets: [][]byte{up(1, 1, 1460), up(1, 1, 1460), up(1, 1, 1460), up(1461, 200, 0)}},
		"a repaired upload":     {packets: [][]byte{up(1461, 1, 300), up(1, 1, 1460)}},
		"the ACK after a FIN":   {packets: [][]byte{up(1, 1, 300), up(302, 1, 0)}},
	} {
		r, start := h.recorder(h.queries()[0]), time.Now()
		for _, p := range append([][]byte{syn(h.client, h.vip)}, tc.packets...) {
			r.add(incoming(framed(p)), start)
		}
		flow, stalled := r.result(start.Add(overdue), nil).Flows[0], 0
		for _, p := range flow.Packets {
			stalled += p.StalledBytes
		}
		if stalled != tc.stalled || flow.MissingBytes != tc.missing {
			t.Errorf("%s: %d bytes are stalled and %d missing, want %d and %d", name, stalled, flow.MissingBytes, tc.stalled, tc.missing)
		}
		if early := r.result(start, nil).Flows[0].MissingBytes; early != 0 {
			t.Errorf("%s: %d bytes are missing before the client could retransmit them", name, early)
		}
	}
}

func TestRecorderLimitsItsLists(t *testing.T) {
	h := families[0]
	r := h.recorder(h.queries()[0])
	for port := range uint16(1000) {
		r.add(incoming(framed(syn(netip.AddrPortFrom(h.client.Addr(), port), h.vip))), time.Time{})
		r.addArrival(incoming(framed(syn(netip.AddrPortFrom(h.stranger.Addr(), port), h.vip))), time.Time{})
	}
	if got := r.result(time.Time{}, nil); len(got.Flows) != maxFlows || !got.MoreFlows || len(got.Others) != maxOthers {
		t.Errorf("got %d flows (more: %t) and %d other clients", len(got.Flows), got.MoreFlows, len(got.Others))
	}
}

func FuzzRecorder(f *testing.F) {
	for _, h := range families {
		for _, s := range h.samples() {
			f.Add(s.frame, uint8(ethernet.HeaderLen))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte, headerLen uint8) {
		for _, h := range families {
			r := h.recorder(h.queries()[0])
			for _, outgoing := range []bool{false, true} {
				r.add(frame{Frame: b, HeaderLen: min(int(headerLen), len(b)), Length: len(b), Outgoing: outgoing}, time.Time{})
			}
			for _, flow := range r.result(time.Time{}, nil).Flows {
				if flow.Client.Addr() != h.client.Addr() {
					t.Errorf("recorded the client %s", flow.Client)
				}
			}
		}
	})
}
