package uplink

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// networks parses a list such as "eth0=10.0.0.2/24 eth1=10.0.1.2/24".
func networks(text string) (all netstate.Networks) {
	for field := range strings.FieldsSeq(text) {
		link, address, _ := strings.Cut(field, "=")
		all = append(all, netstate.Network{Link: link, Address: netip.MustParsePrefix(address)})
	}
	return all
}

func addrs(text string) (all []netip.Addr) {
	for field := range strings.FieldsSeq(text) {
		all = append(all, netip.MustParseAddr(field))
	}
	return all
}

func TestPlaceChoosesInterface(t *testing.T) {
	node := networks("cni0=10.244.1.1/24 backup=10.0.0.3/16 eth0=10.0.0.2/16 eth1=10.0.20.2/24 eth1=fd00:20::2/64")
	pinned := state.Pool{Interface: "eth0", Within: addrs("10.0.20.100"), Gateways: addrs("10.0.20.1")}
	for name, tc := range map[string]struct {
		pool            state.Pool
		vip, want, note string
	}{
		"longest prefix":              {state.Pool{Within: addrs("10.0.20.100")}, "10.0.20.101", "eth1", ""},
		"IPv6":                        {state.Pool{Within: addrs("fd00:20::")}, "fd00:20::5", "eth1", ""},
		"the primary wins a tie":      {state.Pool{Within: addrs("10.0.0.100")}, "10.0.0.100", "eth0", ""},
		"no network":                  {state.Pool{Within: addrs("192.0.2.0")}, "192.0.2.1", "eth0", "a router must"},
		"a range covers a pod bridge": {state.Pool{Within: addrs("0.0.0.0 10.0.0.0")}, "10.244.1.77", "eth0", "starts in 10.244.1.0/24"},
		"named interface":             {pinned, "10.0.20.100", "eth0", "names that interface"},
		"named interface, gateway":    {pinned, "10.0.20.1", "eth1", ""},
	} {
		p, vip := Place(tc.pool, "eth0", node, &netstate.Placement{}), netip.MustParseAddr(tc.vip)
		if got, note := p.LinkOf(vip), Misplaced(p, vip); got != tc.want || !strings.Contains(note, tc.note) || (note == "") != (tc.note == "") {
			t.Errorf("%s: %s with note %q, want %s with %q", name, got, note, tc.want, tc.note)
		}
		if len(p.Secondary.On("cni0")) > 0 || Place(tc.pool, "eth0", node, p) != p {
			t.Errorf("%s: %+v uses the pod bridge, or is not stable", name, p)
		}
	}
}

func TestLostNetworkStaysSelected(t *testing.T) {
	vip, p := netip.MustParseAddr("10.0.20.100"), &netstate.Placement{}
	for _, step := range []struct {
		name, within, node, want string
		lost                     int
	}{
		{"start", "10.0.20.100", "eth1=10.0.20.2/24", "eth1", 0},
		{"a second interface there", "10.0.20.100", "a=10.0.20.3/24 eth1=10.0.20.2/24", "eth1", 0},
		{"address lost", "10.0.20.100", "", "eth1", 1},
		{"still lost", "10.0.20.100", "", "eth1", 1},
		{"renamed", "10.0.20.100", "back=10.0.20.2/24", "back", 0},
		{"shorter prefix", "10.0.20.100", "back=10.0.20.2/23", "back", 0},
		{"range removed", "", "", "eth0", 0},
	} {
		p = Place(state.Pool{Within: addrs(step.within)}, "eth0", networks("eth0=10.0.0.2/16 "+step.node), p)
		if p.LinkOf(vip) != step.want || len(p.Lost) != step.lost {
			t.Errorf("%s: %+v, want %s and %d lost", step.name, p, step.want, step.lost)
		}
	}
}
