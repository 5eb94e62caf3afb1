package admission

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func testInput(all ...v1alpha1.VirtualServer) Input {
	return Input{
		VirtualServers:  all,
		Pool:            spectest.Pool(),
		NamespaceLabels: map[string]map[string]string{"shop": {"team": "shop"}, "blog": {"team": "blog"}},
		Reserved:        map[netip.Addr]string{netip.MustParseAddr("192.168.11.1"): "a gateway of node lb-1"},
		Directors:       map[netip.Addr]string{netip.MustParseAddr("192.168.11.2"): "lb-1", netip.MustParseAddr("192.168.11.3"): "lb-2"},
	}
}

type rejection struct {
	VirtualServer, Reason, Message string
}

// admit admits all VirtualServers of the input.
func admit(in Input) (*Admitter, []rejection) {
	a := New(in)
	var rejections []rejection
	for _, vs := range OldestFirst(in.VirtualServers) {
		if _, denial := a.Admit(vs); denial != nil {
			rejections = append(rejections, rejection{vs.Namespace + "/" + vs.Name, denial.Reason, denial.Message})
		}
	}
	return a, rejections
}

// ownerOfPort80 returns the VirtualServer that has 192.168.11.200:80/TCP.
func ownerOfPort80(a *Admitter) string {
	for _, vs := range a.ports[netip.MustParseAddr("192.168.11.200")] {
		for _, p := range vs.Ports {
			if p.Range().Contains(netstate.TCP, 80) {
				return vs.Name.String()
			}
		}
	}
	return ""
}

// rejected is a Rejection without its message.
type rejectedAs struct{ name, reason string }

func summarize(rejections []rejection) []rejectedAs {
	var short []rejectedAs
	for _, r := range rejections {
		short = append(short, rejectedAs{r.VirtualServer, r.Reason})
	}
	return short
}
