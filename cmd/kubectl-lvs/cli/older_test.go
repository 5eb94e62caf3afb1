package cli

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// olderDirectors returns a cluster whose directors report the two hosts of a floating address as those of 0.9.0 do.
// Only the first has a weight.
func olderDirectors(t *testing.T) *fakeCluster {
	c := new(fakeCluster).start(t, 1)
	vs := c.lists["virtualservers"][0].(v1alpha1.VirtualServer)
	vs.Spec.Floating = &v1alpha1.Floating{}
	vs.Spec.RealServers = []v1alpha1.RealServer{{Address: "192.0.2.1"}, {Address: "192.0.2.2"}}
	vs.APIVersion, vs.Kind = "lvs-operator.io/v1alpha1", "VirtualServer"
	c.lists["virtualservers"][0] = vs
	c.intercept = func(w http.ResponseWriter, resource, _ string) bool {
		return resource == vs.Name && json.NewEncoder(w).Encode(vs) == nil
	}
	for _, pod := range []string{"director-lb-1", "director-lb-2"} {
		c.ports[pod][0].Servers = []telemetry.Server{
			{Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("192.0.2.1:80"), Method: "DR", State: "Up", Weight: 1},
			{Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("192.0.2.2:80"), Method: "DR", State: "Up"},
		}
	}
	return c
}

func TestSpareOfAnOlderDirector(t *testing.T) {
	t.Parallel()
	c := olderDirectors(t)
	for command, want := range map[string]int{
		"drain 192.0.2.1":                      0, // The spare takes over.
		"drain 192.0.2.2 --wait --timeout 0s":  1, // It could still get connections.
		"enable 192.0.2.2 --wait --timeout 0s": 0,
	} {
		t.Run(command, func(t *testing.T) { c.run(t, want, command) })
	}
	if got, _ := c.run(t, 0, "status vs/app-0"); !strings.Contains(got, "(spare)") {
		t.Errorf("status shows no spare:\n%s", got)
	}
}
