package parsed

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
		"pods":               {spec(func(*v1alpha1.VirtualServerSpec) {}), false},
		"nodes":              {spec(func(s *v1alpha1.VirtualServerSpec) { s.ServiceName, s.NodeSelector = "", &metav1.LabelSelector{} }), false},
		"pods with Overrule": {spec(func(s *v1alpha1.VirtualServerSpec) { s.WhenAllFail = v1alpha1.WhenAllFailOverrule }), true},
		"pods with Stop":     {spec(func(s *v1alpha1.VirtualServerSpec) { s.WhenAllFail = v1alpha1.WhenAllFailStop }), false},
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

func TestUDPFlowsDefault(t *testing.T) {
	for name, tc := range map[string]struct {
		service string
		drain   *v1alpha1.Drain
		want    bool
	}{
		"a Service":                {"dns", nil, true},
		"a Service with a timeout": {"dns", &v1alpha1.Drain{Timeout: &metav1.Duration{}}, true},
		"a Service with Move":      {"dns", &v1alpha1.Drain{UDPFlows: v1alpha1.UDPFlowsMove}, false},
		"selected pods":            {"", nil, false},
		"selected pods with Keep":  {"", &v1alpha1.Drain{UDPFlows: v1alpha1.UDPFlowsKeep}, true},
	} {
		var vs VirtualServer
		if err := readPolicy(&vs, &v1alpha1.VirtualServerSpec{ServiceName: tc.service, Drain: tc.drain}); err != nil || vs.Policy.KeepUDP != tc.want {
			t.Errorf("%s: KeepUDP = %t with the error %v, want %t", name, vs.Policy.KeepUDP, err, tc.want)
		}
	}
}
