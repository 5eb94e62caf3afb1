package parsed

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestWhenAllFailDefault(t *testing.T) {
	spec := func(change func(*v1alpha1.VirtualServerSpec)) *v1alpha1.VirtualServerSpec {
		spec := &v1alpha1.VirtualServerSpec{ServiceName: "web"}
		change(spec)
		return spec
	}
	hosts := []v1alpha1.RealServer{{Address: "192.168.11.135"}}
	for name, tc := range map[string]struct {
		spec *v1alpha1.VirtualServerSpec
		want bool
	}{
		"pods":           {spec(func(*v1alpha1.VirtualServerSpec) {}), true},
		"pods with Stop": {spec(func(s *v1alpha1.VirtualServerSpec) { s.WhenAllFail = v1alpha1.WhenAllFailStop }), false},
		"pods with a sorry server": {spec(func(s *v1alpha1.VirtualServerSpec) {
			s.SorryServer = &v1alpha1.SorryServer{Address: "192.168.11.150"}
		}), false},
		"hosts": {spec(func(s *v1alpha1.VirtualServerSpec) { s.RealServers = hosts }), false},
		"hosts with Overrule": {spec(func(s *v1alpha1.VirtualServerSpec) {
			s.RealServers, s.WhenAllFail = hosts, v1alpha1.WhenAllFailOverrule
		}), true},
	} {
		c := VirtualServer{RealServers: []RealServer{{Addr: netip.MustParseAddr("192.168.11.135")}}}
		if err := readPolicy(&c, tc.spec); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if c.Policy.Overrule != tc.want {
			t.Errorf("%s: Overrule = %t, want %t", name, c.Policy.Overrule, tc.want)
		}
	}
}
