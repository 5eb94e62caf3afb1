package plan

import (
	"net/netip"
	"testing"

	"k8s.io/apimachinery/pkg/types"
)

func TestAPlanDoesNotGrowWithEndpointsBeyondTheLimit(t *testing.T) {
	vs := sized(16, 1024, 0, 0, nil)
	vs.Spec.ServiceName = "web"
	var endpoints []Endpoint
	for addr := netip.MustParseAddr("fd00:11::1:0"); len(endpoints) < 200; addr = addr.Next() {
		endpoints = append(endpoints, Endpoint{Addr: addr, Ready: true})
	}
	s := testSnapshot("fd00:11::200", vs.obj())
	s.Endpoints = map[types.NamespacedName][]Endpoint{{Namespace: "shop", Name: "web"}: endpoints}
	if desired, _ := For(s); len(desired.Servers) != 17*1024 {
		t.Errorf("the plan has %d real servers for each port, want 17", len(desired.Servers)/1024)
	}
}
