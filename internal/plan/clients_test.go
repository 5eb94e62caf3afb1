package plan

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The directors, 192.168.11.2 and .3, are always allowed.
func TestSourceRangesApplyOnDirectorsAndNodes(t *testing.T) {
	s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")))
	s.VirtualServers[0].Spec.SourceRanges = []v1alpha1.AddressRange{"10.0.0.0/8", "2001:db8::/32"}
	want := []netstate.ClientRange{"0.0.0.0-9.255.255.255", "11.0.0.0-192.168.11.1", "192.168.11.4-255.255.255.255"}

	desired := mustPlan(t, s)
	var refused []netstate.ClientRange
	for entry := range desired.State.Guard {
		if entry.Refused == "" {
			continue
		}
		refused = append(refused, entry.Refused)
		if entry.VIP != netip.MustParseAddr("192.168.11.200") || entry.Port != 80 || entry.Protocol != netstate.TCP {
			t.Errorf("%s is for another service", entry)
		}
	}
	slices.Sort(refused)
	if !slices.Equal(refused, want) {
		t.Errorf("directors refuse %v, want %v", refused, want)
	}
	if got := ForNode(s, AgentView{Health: allUp}).Services[testWeb].Refused; !slices.Equal(got, want) {
		t.Errorf("nodes refuse %v, want %v", got, want)
	}

	s.VirtualServers[0].Spec.SourceRanges = nil
	if open := mustPlan(t, s).State.Guard; len(open) != 2 {
		t.Errorf("without sourceRanges the guard has %v", open)
	}
}
