package staleflows

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func flowTo(server string) record {
	r := record{protocolOffset: byte(netstate.UDP), sizeOffset + 1: 36, flagsOffset + 2: 1, portOffset + 1: 53, serverPortOffset + 1: 53, 23: 200}
	return slices.Concat(r, record{198, 51, 100, 1, 192, 0, 2, 1}, netip.MustParseAddr(server).AsSlice())
}

func TestCorrections(t *testing.T) {
	const (
		service = "service UDP 192.0.2.1:53 wrr\n"
		drained = "destination UDP 192.0.2.1:53 10.0.0.7:53 DR weight 0\n"
		usable  = "destination UDP 192.0.2.1:53 10.0.0.8:53 DR weight 1\n"
	)
	const (
		expires = "10.0.0.7:53 for 1 s, flags 0x100"
		moves   = "10.0.0.8:53 for 1 s, flags 0x0"
	)
	// The flow is that of the drained server. Each step has the kernel's state and the correction.
	for name, steps := range map[string][]struct{ kernel, want string }{
		"its server is present":     {{service + drained + usable, ""}},
		"its server is gone":        {{service + usable, moves}, {service + usable, ""}},
		"a successor comes later":   {{service, expires}, {service, ""}, {service + usable, moves}},
		"the director has rebooted": {{"", expires}, {service + drained, expires}, {service + drained, ""}},
	} {
		tcp := flowTo("10.0.0.1")
		tcp[protocolOffset] = byte(netstate.TCP)
		flows := []flow{{record: udpFlows(encode([]record{tcp, flowTo("10.0.0.7")}, 7), 7)[0]}}
		for i, step := range steps {
			var state netstate.State
			if err := state.UnmarshalText([]byte(step.kernel)); err != nil {
				t.Fatal(err)
			}
			var changed []record
			changed, flows = newView(func(netstate.Key) netstate.State { return state }).corrections(flows)
			got := ""
			for _, r := range changed {
				got += fmt.Sprintf("%s for %d s, flags %#x", r.server(), binary.BigEndian.Uint32(r[timeoutOffset:]), r.flags())
			}
			if got != step.want {
				t.Errorf("%s, step %d: the correction is %q, want %q", name, i+1, got, step.want)
			}
		}
	}
}

func FuzzUDPFlows(f *testing.F) {
	f.Add(encode([]record{flowTo("10.0.0.7"), flowTo("10.0.0.8")}, 7))
	f.Fuzz(func(t *testing.T, message []byte) {
		for _, flow := range udpFlows(message, 7) {
			again := udpFlows(encode([]record{flow}, 7), 7)
			if !flow.server().IsValid() || len(again) != 1 || !slices.Equal(again[0], flow) {
				t.Errorf("the record %x is read back as %x", flow, again)
			}
		}
	})
}
