package vipprobe

import (
	"net"
	"net/netip"
	"testing"

	"golang.org/x/net/bpf"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var (
	ownMAC, directorMAC, serverMAC = [6]byte{2, 0, 0, 0, 0, 3}, [6]byte{2, 0, 0, 0, 0, 2}, [6]byte{2, 0, 0, 0, 0, 21}

	proberEnd, vipEnd = netip.MustParseAddrPort("192.0.2.3:40000"), netip.MustParseAddrPort("192.0.2.100:80")
)

// runWithOneSYN returns a probeRun that has sent one SYN, with sequence number 100.
func runWithOneSYN(marked bool) probeRun {
	q := segment{fromMAC: ownMAC, toMAC: directorMAC, from: proberEnd, to: vipEnd, seq: 100, flags: flagSYN}
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vipEnd.Addr()}, Protocol: netstate.TCP, Port: 80, Marked: marked}
	return probeRun{
		results: []Result{{Service: service}}, pending: []int{0}, director: directorMAC, own: ownMAC,
		sent: map[uint32]attempt{100: {q, 0}},
	}
}

func TestClassifyResponse(t *testing.T) {
	answer := func(by [6]byte, flags byte) response {
		return response{segment: segment{fromMAC: by, toMAC: ownMAC, from: vipEnd, to: proberEnd, ack: 101, flags: flags}}
	}
	changed := func(h response, change func(*response)) response { change(&h); return h }
	sent := response{segment: runWithOneSYN(false).sent[100].segment}
	for name, c := range map[string]struct {
		response response
		marked   bool
		want     State
	}{
		"SYN-ACK from a real server":               {answer(serverMAC, flagSYN|flagACK), false, Reached},
		"reset from a real server":                 {answer(serverMAC, flagRST|flagACK), false, Refused},
		"reset from the director":                  {answer(directorMAC, flagRST|flagACK), false, Refused},
		"reset from the director, marked service":  {answer(directorMAC, flagRST|flagACK), true, Reached},
		"reset from a real server, marked service": {answer(serverMAC, flagRST|flagACK), true, Refused},
		"wrong acknowledgment number":              {changed(answer(serverMAC, flagSYN|flagACK), func(h *response) { h.ack = 7 }), false, Unknown},
		"wrong destination":                        {changed(answer(serverMAC, flagSYN|flagACK), func(h *response) { h.to = vipEnd }), false, Unknown},
		"ICMP prohibited":                          {changed(sent, func(h *response) { h.icmpError, h.prohibited = true, true }), false, Dropped},
		"other ICMP error":                         {changed(sent, func(h *response) { h.icmpError = true }), false, Refused},
		"SYN forwarded back by the director":       {changed(sent, func(h *response) { h.fromMAC = directorMAC }), false, Reached},
		"SYN reflected by the network":             {sent, false, Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			r := runWithOneSYN(c.marked)
			if _, got := r.classify(c.response); got != c.want {
				t.Errorf("classify() = %q, want %q", got, c.want)
			}
		})
	}
}

func TestDroppedRequiresAllAttemptsSent(t *testing.T) {
	r := runWithOneSYN(false)
	r.markDropped()
	if r.results[0].State != Unknown {
		t.Errorf("after one of %d attempts the state is %s, want Unknown", maxAttempts, r.results[0].State)
	}
	for seq := range uint32(maxAttempts) {
		r.sent[seq] = attempt{result: 0}
	}
	r.markDropped()
	if r.results[0].State != Dropped {
		t.Errorf("after all attempts the state is %q, want Dropped", r.results[0].State)
	}
}

func TestFilterPassesOnlyResponses(t *testing.T) {
	other := netip.MustParseAddrPort("192.0.2.9:41000")
	for name, c := range map[string]struct {
		frame []byte
		ipv6  bool
		want  bool
	}{
		"an answer":             {segment{from: vipEnd, to: proberEnd}.marshal(), false, true},
		"the returned SYN":      {segment{from: proberEnd, to: vipEnd}.marshal(), false, true},
		"other traffic":         {segment{from: vipEnd, to: other}.marshal(), false, false},
		"an error":              {icmpAbout(segment{from: proberEnd, to: vipEnd}, 3, 13), false, true},
		"another ICMP type":     {icmpAbout(segment{from: proberEnd, to: vipEnd}, 8, 0), false, false},
		"the other family":      {segment{from: vipEnd, to: proberEnd}.marshal(), true, false},
		"an answer, IPv6":       {segment{from: netip.MustParseAddrPort("[2001:db8::100]:80"), to: netip.MustParseAddrPort("[2001:db8::3]:40000")}.marshal(), true, true},
		"other traffic, IPv6":   {segment{from: netip.MustParseAddrPort("[2001:db8::100]:80"), to: netip.MustParseAddrPort("[2001:db8::3]:1")}.marshal(), true, false},
		"neighbor solicitation": {icmpAbout(segment{from: netip.MustParseAddrPort("[2001:db8::100]:80"), to: netip.MustParseAddrPort("[2001:db8::3]:1")}, 135, 0), true, false},
	} {
		t.Run(name, func(t *testing.T) {
			program := filterFor(c.ipv6, []uint16{39999, 40000})
			// The first instructions need the kernel's packet metadata.
			vm, err := bpf.NewVM(program[3:])
			if err != nil {
				t.Fatal(err)
			}
			if n, err := vm.Run(c.frame); err != nil || n > 0 != c.want {
				t.Errorf("the filter passes %d bytes, %v", n, err)
			}
		})
	}
}

func TestSourceAvoidsLinkLocalAddress(t *testing.T) {
	p := Prober{MAC: net.HardwareAddr(ownMAC[:]), Addresses: []netip.Prefix{
		netip.MustParsePrefix("fe80::3/64"), netip.MustParsePrefix("2001:db8::3/64"), netip.MustParsePrefix("192.0.2.3/24"), netip.MustParsePrefix("192.0.2.4/24"),
	}}
	if ipv4, ipv6 := p.sourceOf(false), p.sourceOf(true); ipv4.String() != "192.0.2.3" || ipv6.String() != "2001:db8::3" {
		t.Errorf("the sources are %s and %s", ipv4, ipv6)
	}
	if none := (Prober{}).sourceOf(true); none.IsValid() {
		t.Errorf("a node without addresses has %s", none)
	}
}
