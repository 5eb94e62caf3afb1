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

func TestDeniedSourcesApplyOnDirectorsAndNodes(t *testing.T) {
	type ranges = []v1alpha1.AddressRange
	for name, tc := range map[string]struct {
		allowed, denied ranges
		want            []netstate.ClientRange
	}{
		"one client":     {denied: ranges{"10.0.0.7"}, want: []netstate.ClientRange{"10.0.0.7-10.0.0.7"}},
		"overlaps":       {denied: ranges{"10.0.0.0/24", "10.0.0.7", "10.0.1.0-10.0.1.9"}, want: []netstate.ClientRange{"10.0.0.0-10.0.1.9"}},
		"another family": {denied: ranges{"::/0"}},
		"reversed":       {denied: ranges{"10.0.0.9-10.0.0.1", "10.0.0.20"}, want: []netstate.ClientRange{"10.0.0.20-10.0.0.20"}},
		"everyone":       {denied: ranges{"0.0.0.0/0"}, want: []netstate.ClientRange{"0.0.0.0-192.168.11.1", "192.168.11.4-255.255.255.255"}},
		"an allowed client": {
			allowed: ranges{"128.0.0.0/1"}, denied: ranges{"198.51.100.7", "10.0.0.7"},
			want: []netstate.ClientRange{"0.0.0.0-127.255.255.255", "198.51.100.7-198.51.100.7"},
		},
		"all allowed clients": {
			allowed: ranges{"10.0.0.0/24"}, denied: ranges{"10.0.0.0/8"},
			want: []netstate.ClientRange{"0.0.0.0-192.168.11.1", "192.168.11.4-255.255.255.255"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")))
			s.VirtualServers[0].Spec.SourceRanges, s.VirtualServers[0].Spec.DeniedSources = tc.allowed, tc.denied
			desired := mustPlan(t, s)
			var refused []netstate.ClientRange
			for entry := range desired.State.Guard {
				if entry.Refused != "" {
					refused = append(refused, entry.Refused)
				}
			}
			slices.Sort(refused)
			if !slices.Equal(refused, tc.want) || len(desired.State.Services) != 1 {
				t.Errorf("directors refuse %v on %d services, want %v on one", refused, len(desired.State.Services), tc.want)
			}
			if got := ForNode(s, AgentView{Health: allUp}).Services[testWeb].Refused; !slices.Equal(got, tc.want) {
				t.Errorf("nodes refuse %v, want %v", got, tc.want)
			}
		})
	}
}

func TestDeniedSourcesAreNotForwardedWithoutTheGuard(t *testing.T) {
	s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")))
	s.Pool.Spec.Guard = v1alpha1.GuardDisabled
	s.VirtualServers[0].Spec.DeniedSources = []v1alpha1.AddressRange{"10.0.0.7"}
	if desired, rejections := For(s); len(desired.State.Services) > 0 || len(rejections) != 1 {
		t.Errorf("the plan has the services %v and the rejections %v", desired.State.Services, rejections)
	}
}

func TestLimitPerClientReachesTheGuard(t *testing.T) {
	s := routedSnapshot(on("node-1", makePod("a", "10.244.1.5")))
	s.VirtualServers[0].Spec.ConnectionLimit = &v1alpha1.ConnectionLimit{PerSecond: 500, PerClientPerSecond: 20}
	want := netstate.GuardKey{VIP: testWeb.Key.Addr, Protocol: netstate.TCP, Port: 80}
	want.Limit = netstate.Limit{PerSecond: 500, PerClient: 20, Of: netstate.ServicePort{Protocol: netstate.TCP, Number: 80}}
	entries := mustPlan(t, s).State.Guard
	if _, found := entries[want]; !found {
		t.Errorf("the guard has %v, want %s", entries, want)
	}
}
