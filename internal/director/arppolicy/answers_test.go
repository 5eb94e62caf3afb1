package arppolicy

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

func TestLoneKernelIsSilentWhereVIPsWouldBecomeNodeAddresses(t *testing.T) {
	for name, tc := range map[string]struct {
		facts kernel.Facts
		want  bool
	}{
		"Debian": {kernel.Facts{Release: "6.1.0-50-amd64"}, true},
		"Talos":  {kernel.Facts{Release: "6.12.57-talos", KubeProxyRules: "nftables"}, false},
		"Cilium": {kernel.Facts{Cilium: true, KubeProxyRules: "iptables"}, false},
	} {
		view := &state.View{Host: state.Host{Facts: tc.facts}, Links: []state.Link{{Link: netdev.Link{Name: "eth0"}}}, Groups: []*state.Group{{}}}
		view.Groups[0].Leader = true
		if got := KernelAnswers(view, peers.Set{Known: true}); !got.Decided.Has(0) || got.On.Has(0) != tc.want {
			t.Errorf("%s: got %+v, want the decision %t", name, got, tc.want)
		}
	}
}
