package ethernet

import (
	"bytes"
	"encoding/hex"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/bpf"
	"pgregory.net/rapid"
)

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestARPWireFormat(t *testing.T) {
	tests := map[string]struct {
		packet ARP
		frame  string
	}{
		"a request": {
			packet: ARP{
				Destination: Broadcast, Source: client, Op: ARPRequest,
				SenderMAC: client, SenderIP: client4, TargetIP: vip4,
			},
			frame: "ffffffffffff 02000000000c 0806 0001 0800 06 04 0001 02000000000c c0000264 000000000000 c000020a",
		},
		"a reply": {
			packet: ARP{
				Destination: client, Source: ownMAC, Op: ARPReply,
				SenderMAC: ownMAC, SenderIP: vip4, TargetMAC: client, TargetIP: client4,
			},
			frame: "02000000000c 020000000001 0806 0001 0800 06 04 0002 020000000001 c000020a 02000000000c c0000264",
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			want := unhex(t, tc.frame)
			if diff := cmp.Diff(want, tc.packet.Encode()); diff != "" {
				t.Errorf("encoded (-want +got):\n%s", diff)
			}
			padded := append(bytes.Clone(want), make([]byte, 60-len(want))...)
			for _, frame := range [][]byte{want, padded} {
				got, err := DecodeARP(frame)
				if err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(tc.packet, got, compareARP, compareAddrs); diff != "" {
					t.Errorf("decoded (-want +got):\n%s", diff)
				}
			}
		})
	}
}

func TestGratuitousWireFormat(t *testing.T) {
	tests := map[string]struct {
		vip  netip.Addr
		want []string
	}{
		"IPv4 request and reply": {
			vip: vip4,
			want: []string{
				"ffffffffffff 020000000001 0806 0001 0800 06 04 0001 020000000001 c000020a 000000000000 c000020a",
				"ffffffffffff 020000000001 0806 0001 0800 06 04 0002 020000000001 c000020a 020000000001 c000020a",
			},
		},
		// Only the override flag is set. The checksum was computed independently of this code.
		"IPv6 to all nodes": {
			vip: vip6,
			want: []string{
				"333300000001 020000000001 86dd 60000000 0020 3a ff 20010db8000000000000000000000010 ff020000000000000000000000000001" +
					"88 00 f90c 20000000 20010db8000000000000000000000010 02 01 020000000001",
			},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := Gratuitous(ownMAC, tc.vip)
			var want [][]byte
			for _, frame := range tc.want {
				want = append(want, unhex(t, frame))
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("frames (-want +got):\n%s", diff)
			}
		})
	}
}

// solicitationFrame is a neighbor solicitation as Linux sends it.
const solicitationFrame = "3333ff000010 02000000000c 86dd 60000000 0020 3a ff fe80000000000000000000000000000c ff0200000000000000000001ff000010" +
	"87 00 4b2d 00000000 20010db8000000000000000000000010 01 01 02000000000c"

func TestDecodeNDPValidates(t *testing.T) {
	good := unhex(t, solicitationFrame)
	want := NDP{
		Destination: GroupMAC(SolicitedNode(vip6)), Source: client, From: client6, To: SolicitedNode(vip6),
		Kind: NDPSolicitation, Target: vip6, LinkLayer: client,
	}
	got, err := DecodeNDP(good)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, compareNDP, compareAddrs); diff != "" {
		t.Errorf("decoded (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(good, want.Encode()); diff != "" {
		t.Errorf("encoded (-want +got):\n%s", diff)
	}

	tests := map[string]struct {
		change func(b []byte) []byte
		want   error
	}{
		"a routed packet":            {func(b []byte) []byte { b[21] = 254; return b }, errHopLimit},
		"a corrupt packet":           {func(b []byte) []byte { b[70] ^= 1; return b }, errChecksum},
		"a truncated packet":         {func(b []byte) []byte { return b[:len(b)-1] }, errShort},
		"an option of length 0":      {func(b []byte) []byte { b[79] = 0; return fixChecksum(b) }, errInvalid},
		"an option that is too long": {func(b []byte) []byte { b[79] = 2; return fixChecksum(b) }, errShort},
		"a nonzero code":             {func(b []byte) []byte { b[55] = 1; return fixChecksum(b) }, errInvalid},
		"a multicast target":         {func(b []byte) []byte { b[62] = 0xff; return fixChecksum(b) }, errInvalid},
		"duplicate address detection with a source MAC": {func(b []byte) []byte {
			copy(b[22:38], make([]byte, 16))
			return fixChecksum(b)
		}, errInvalid},
		"a solicited multicast advertisement": {func(b []byte) []byte {
			b[54], b[58], b[78] = byte(NDPAdvertisement), byte(Solicited), optionTargetLinkLayer
			return fixChecksum(b)
		}, errInvalid},
		"an echo request": {func(b []byte) []byte { b[54] = 128; return fixChecksum(b) }, errType},
		"IPv4":            {func(b []byte) []byte { b[12], b[13] = 8, 0; return b }, errType},
	}
	for name, tc := range tests {
		t.Run(name+" is rejected", func(t *testing.T) {
			if _, err := DecodeNDP(tc.change(bytes.Clone(good))); !errors.Is(err, tc.want) {
				t.Errorf("got error %v, want %v", err, tc.want)
			}
		})
	}
}

// fixChecksum recomputes the ICMPv6 checksum of a frame.
func fixChecksum(frame []byte) []byte {
	icmp := frame[HeaderLen+ip6Len:]
	icmp[2], icmp[3] = 0, 0
	from, to := netip.AddrFrom16([16]byte(frame[22:38])), netip.AddrFrom16([16]byte(frame[38:54]))
	c := checksum(from, to, icmp)
	icmp[2], icmp[3] = byte(c>>8), byte(c)
	return frame
}

func drawMAC(t *rapid.T, name string) MAC {
	return MAC(rapid.SliceOfN(rapid.Byte(), 6, 6).Draw(t, name))
}

func draw4(t *rapid.T, name string) netip.Addr {
	return netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, name)))
}

func draw6(t *rapid.T, name string) netip.Addr {
	return netip.AddrFrom16([16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, name)))
}

func TestARPRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := ARP{
			Destination: drawMAC(t, "destination"), Source: drawMAC(t, "source"),
			Op:        rapid.SampledFrom([]ARPOp{ARPRequest, ARPReply}).Draw(t, "op"),
			SenderMAC: drawMAC(t, "sender MAC"), SenderIP: draw4(t, "sender"),
			TargetMAC: drawMAC(t, "target MAC"), TargetIP: draw4(t, "target"),
		}
		padding := make([]byte, rapid.IntRange(0, 40).Draw(t, "padding"))
		got, err := DecodeARP(append(want.Encode(), padding...))
		if err != nil || got != want {
			t.Fatalf("got %+v, %v, want %+v", got, err, want)
		}
	})
}

func drawNDP(t *rapid.T) NDP {
	p := NDP{
		Destination: drawMAC(t, "destination"), Source: drawMAC(t, "source"),
		From: draw6(t, "from"), To: draw6(t, "to"), Target: draw6(t, "target"),
		Kind:      rapid.SampledFrom([]NDPType{NDPSolicitation, NDPAdvertisement}).Draw(t, "kind"),
		LinkLayer: drawMAC(t, "link layer"),
	}
	if p.Kind == NDPAdvertisement {
		p.Flags = NDPFlags(rapid.Byte().Draw(t, "flags")) & (Router | Solicited | Override)
	}
	return p
}

func TestNDPRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.Custom(drawNDP).Filter(func(p NDP) bool { return p.validate() == nil }).Draw(t, "packet")
		got, err := DecodeNDP(want.Encode())
		if err != nil || got != want {
			t.Fatalf("got %+v, %v, want %+v", got, err, want)
		}
	})
}

func FuzzDecodeARP(f *testing.F) {
	f.Add(Gratuitous(ownMAC, vip4)[0])
	f.Add(Gratuitous(ownMAC, vip4)[1])
	f.Add(Request(ownMAC, netip.Addr{}, vip4)[:30])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, frame []byte) {
		p, err := DecodeARP(frame)
		if err != nil {
			return
		}
		if again, err := DecodeARP(p.Encode()); err != nil || again != p {
			t.Errorf("%+v decodes to %+v, %v", p, again, err)
		}
	})
}

func FuzzDecodeNDP(f *testing.F) {
	f.Add(Gratuitous(ownMAC, vip6)[0])
	f.Add(unhex(f, solicitationFrame))
	f.Add(Request(ownMAC, netip.Addr{}, vip6))
	f.Add(Directed(ownMAC, vip6, router6, router))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, frame []byte) {
		if len(frame) > HeaderLen+ip6Len+ndpLen {
			// With a wrong checksum, the fuzzer would never reach the remaining checks.
			frame = fixChecksum(frame)
		}
		p, err := DecodeNDP(frame)
		if err != nil {
			return
		}
		if again, err := DecodeNDP(p.Encode()); err != nil || again != p {
			t.Errorf("%+v decodes to %+v, %v", p, again, err)
		}
	})
}

// The first two instructions read the packet type from the kernel, so only the kernel tests cover
// them.
func TestSocketFilters(t *testing.T) {
	echo := fixChecksum(func() []byte { b := unhex(t, solicitationFrame); b[54] = 128; return b }())
	routed := unhex(t, solicitationFrame)
	routed[21] = 64
	other := Gratuitous(ownMAC, vip4)[0]
	other[21] = 8 // InARP
	tests := map[string]struct {
		filter []bpf.Instruction
		frame  []byte
		want   bool
	}{
		"a request":              {ARPFilter(), Gratuitous(ownMAC, vip4)[0], true},
		"a reply":                {ARPFilter(), Gratuitous(ownMAC, vip4)[1], true},
		"another ARP operation":  {ARPFilter(), other, false},
		"IPv6 on the ARP socket": {ARPFilter(), unhex(t, solicitationFrame), false},
		"a solicitation":         {NDPFilter(), unhex(t, solicitationFrame), true},
		"an advertisement":       {NDPFilter(), Gratuitous(ownMAC, vip6)[0], true},
		"an echo request":        {NDPFilter(), echo, false},
		"a routed solicitation":  {NDPFilter(), routed, false},
		"ARP on the NDP socket":  {NDPFilter(), Gratuitous(ownMAC, vip4)[0], false},
		"a truncated frame":      {NDPFilter(), unhex(t, solicitationFrame)[:54], false},

		"only replies: a request":        {ARPReplyFilter(), Gratuitous(ownMAC, vip4)[0], false},
		"only replies: a reply":          {ARPReplyFilter(), Gratuitous(ownMAC, vip4)[1], true},
		"only replies: a solicitation":   {AdvertisementFilter(), unhex(t, solicitationFrame), false},
		"only replies: an advertisement": {AdvertisementFilter(), Gratuitous(ownMAC, vip6)[0], true},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			vm, err := bpf.NewVM(tc.filter[2:])
			if err != nil {
				t.Fatal(err)
			}
			n, err := vm.Run(tc.frame)
			if err != nil {
				t.Fatal(err)
			}
			if got := n > 0; got != tc.want {
				t.Errorf("passed %v, want %v", got, tc.want)
			}
			if _, err := bpf.Assemble(tc.filter); err != nil {
				t.Errorf("assembling: %v", err)
			}
		})
	}
}
