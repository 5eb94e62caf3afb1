package reachability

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

// asking is a round that has sent one question, with the sequence number 100.
func asking(marked bool) round {
	q := segment{fromMAC: ownMAC, toMAC: directorMAC, from: proberEnd, to: vipEnd, seq: 100, flags: flagSYN}
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vipEnd.Addr()}, Protocol: netstate.TCP, Port: 80, Marked: marked}
	return round{
		results: []Result{{Service: service}}, open: []int{0}, director: directorMAC, own: ownMAC,
		asked: map[uint32]question{100: {q, 0}},
	}
}

func TestWhatAnAnswerMeans(t *testing.T) {
	answer := func(by [6]byte, flags byte) heard {
		return heard{segment: segment{fromMAC: by, toMAC: ownMAC, from: vipEnd, to: proberEnd, ack: 101, flags: flags}}
	}
	changed := func(h heard, change func(*heard)) heard { change(&h); return h }
	sent := heard{segment: asking(false).asked[100].segment}
	for name, c := range map[string]struct {
		heard  heard
		marked bool
		want   State
	}{
		"a real server takes it":              {answer(serverMAC, flagSYN|flagACK), false, Reached},
		"a real server refuses it":            {answer(serverMAC, flagRST|flagACK), false, Refused},
		"the director refuses it":             {answer(directorMAC, flagRST|flagACK), false, Refused},
		"the director has not scheduled it":   {answer(directorMAC, flagRST|flagACK), true, Reached},
		"a server of a marked one refuses it": {answer(serverMAC, flagRST|flagACK), true, Refused},
		"an old answer":                       {changed(answer(serverMAC, flagSYN|flagACK), func(h *heard) { h.ack = 7 }), false, Unknown},
		"to another port":                     {changed(answer(serverMAC, flagSYN|flagACK), func(h *heard) { h.to = vipEnd }), false, Unknown},
		"a firewall prohibits it":             {changed(sent, func(h *heard) { h.refusal, h.prohibited = true, true }), false, Dropped},
		"an error that hosts send too":        {changed(sent, func(h *heard) { h.refusal = true }), false, Refused},
		"it comes back by the director":       {changed(sent, func(h *heard) { h.fromMAC = directorMAC }), false, Reached},
		"the segment reflects it":             {sent, false, Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			r := asking(c.marked)
			if _, got := r.answered(c.heard); got != c.want {
				t.Errorf("it means %q, want %q", got, c.want)
			}
		})
	}
}

func TestOnlyWhatWasSentCanBeDropped(t *testing.T) {
	r := asking(false)
	if r.conclude(); r.results[0].State != Unknown {
		t.Errorf("after one try of %d it is %s", tries, r.results[0].State)
	}
	for seq := range uint32(tries) {
		r.asked[seq] = question{result: 0}
	}
	if r.conclude(); r.results[0].State != Dropped {
		t.Errorf("after all tries it is %q", r.results[0].State)
	}
}

func TestTheFilterPassesAnswersOnly(t *testing.T) {
	other := netip.MustParseAddrPort("192.0.2.9:41000")
	for name, c := range map[string]struct {
		frame []byte
		six   bool
		want  bool
	}{
		"an answer":                   {segment{from: vipEnd, to: proberEnd}.marshal(), false, true},
		"the question, back":          {segment{from: proberEnd, to: vipEnd}.marshal(), false, true},
		"other traffic":               {segment{from: vipEnd, to: other}.marshal(), false, false},
		"an error":                    {icmpAbout(segment{from: proberEnd, to: vipEnd}, 3, 13), false, true},
		"another message of ICMP":     {icmpAbout(segment{from: proberEnd, to: vipEnd}, 8, 0), false, false},
		"the other family":            {segment{from: vipEnd, to: proberEnd}.marshal(), true, false},
		"an answer, IPv6":             {segment{from: netip.MustParseAddrPort("[2001:db8::100]:80"), to: netip.MustParseAddrPort("[2001:db8::3]:40000")}.marshal(), true, true},
		"other traffic, IPv6":         {segment{from: netip.MustParseAddrPort("[2001:db8::100]:80"), to: netip.MustParseAddrPort("[2001:db8::3]:1")}.marshal(), true, false},
		"a neighbour's, not an error": {icmpAbout(segment{from: netip.MustParseAddrPort("[2001:db8::100]:80"), to: netip.MustParseAddrPort("[2001:db8::3]:1")}, 135, 0), true, false},
	} {
		t.Run(name, func(t *testing.T) {
			program := filterFor(c.six, []uint16{39999, 40000})
			// The first instructions look at what the kernel knows of a frame.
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

func TestTheSourceIsNoAddressOfALinkIfThereIsAnother(t *testing.T) {
	p := Prober{MAC: net.HardwareAddr(ownMAC[:]), Addresses: []netip.Prefix{
		netip.MustParsePrefix("fe80::3/64"), netip.MustParsePrefix("2001:db8::3/64"), netip.MustParsePrefix("192.0.2.3/24"), netip.MustParsePrefix("192.0.2.4/24"),
	}}
	if four, six := p.sourceOf(false), p.sourceOf(true); four.String() != "192.0.2.3" || six.String() != "2001:db8::3" {
		t.Errorf("the sources are %s and %s", four, six)
	}
	if none := (Prober{}).sourceOf(true); none.IsValid() {
		t.Errorf("a node without addresses has %s", none)
	}
}
