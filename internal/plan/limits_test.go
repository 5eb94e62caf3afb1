package plan

import (
	"fmt"
	"net/netip"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/adminstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// sized returns a VirtualServer with that many addresses, ports, real servers and checks.
func sized(addresses, ports, servers, checks int, httpCheck *v1alpha1.HTTPCheck) *spectest.Server {
	return spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) {
		s.Addresses, s.Ports, s.RealServers = nil, nil, nil
		for i := range addresses {
			s.Addresses = append(s.Addresses, v1alpha1.IPAddress(fmt.Sprintf("fd00:11::2%02x", i)))
		}
		for i := range ports {
			s.Ports = append(s.Ports, v1alpha1.Port{Port: int32(i + 1)})
		}
		for i := range servers {
			s.RealServers = append(s.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(fmt.Sprintf("fd00:11::1:%x", i))})
		}
		for i := range checks {
			s.HealthChecks = append(s.HealthChecks, v1alpha1.HealthCheck{Name: fmt.Sprint(i), Type: v1alpha1.HealthCheckHTTP, HTTP: httpCheck})
		}
	})
}

func TestVirtualServerSizeLimit(t *testing.T) {
	long := &v1alpha1.HTTPCheck{}
	for range 16 {
		long.Headers = append(long.Headers, v1alpha1.HTTPHeader{Name: "X", Value: fmt.Sprintf("%01024d", 0)})
	}
	for name, test := range map[string]struct {
		vs      *spectest.Server
		refused bool
	}{
		"16 addresses, 64 ports, 256 servers": {sized(16, 64, 256, 0, nil), false},
		"64 ports, 256 servers, 8 checks":     {sized(1, 64, 256, 8, nil), false},
		"1,024 ports, 256 servers":            {sized(1, 1024, 256, 0, nil), false},
		"long checks of a small farm":         {sized(1, 2, 100, 8, long), false},
		"every list at its maximum":           {sized(16, 1024, 256, 8, nil), true},
		"long checks of a large farm":         {sized(1, 64, 256, 1, long), true},
		"no room for one pod":                 {sized(16, 1024, 0, 1, long), true},
	} {
		s := testSnapshot("192.168.11.200", test.vs.Object())
		if _, rejections := For(s); (len(rejections) > 0) != test.refused || test.refused && rejections[0].Reason != v1alpha1.ReasonTooLarge {
			t.Errorf("%s: rejections = %v", name, rejections)
		}
	}
}

func TestPodsBeyondTheLimitAreExcluded(t *testing.T) {
	c, err := parsed.Parse(new(sized(16, 1024, 0, 0, nil).Object()))
	if err != nil {
		t.Fatal(err)
	}
	var all []*candidate
	for i := range 1000 {
		all = append(all, &candidate{source: fromPod, port: uint16(i), weight: 1, admin: adminstate.New()})
	}
	all[0].unready = "its pod is not ready"
	kept := limitServers(&c, all)
	if len(kept) != 17 || kept[0].port != 1 || kept[15].excluded != nil || kept[16].server().Reason != v1alpha1.ReasonTooLarge {
		t.Errorf("%d pods are kept, from %+v to %+v", len(kept), kept[0], kept[len(kept)-1])
	}
}

func TestPlanDoesNotGrowWithEndpointsBeyondTheLimit(t *testing.T) {
	vs := sized(16, 1024, 0, 0, nil)
	vs.Spec.ServiceName = "web"
	var endpoints []endpointslice.Endpoint
	for addr := netip.MustParseAddr("fd00:11::1:0"); len(endpoints) < 200; addr = addr.Next() {
		endpoints = append(endpoints, endpointslice.Endpoint{Addr: addr, Ready: true})
	}
	s := testSnapshot("fd00:11::200", vs.Object())
	s.Endpoints = map[types.NamespacedName][]endpointslice.Endpoint{{Namespace: "shop", Name: "web"}: endpoints}
	if desired, _ := For(s); len(desired.Servers) != 17*1024 {
		t.Errorf("the plan has %d real servers for each port, want 17", len(desired.Servers)/1024)
	}
}
