package cli

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// olderDirectors returns a cluster whose directors report two hosts as those of 0.9.0 do. Only the first has a weight.
func olderDirectors(t *testing.T, floating *v1alpha1.Floating, state, reason string) *fakeCluster {
	c := new(fakeCluster).start(t, 1)
	vs := c.lists["virtualservers"][0].(v1alpha1.VirtualServer)
	vs.Spec.Floating = floating
	vs.Spec.RealServers = []v1alpha1.RealServer{{Address: "192.0.2.1"}, {Address: "192.0.2.2"}}
	vs.APIVersion, vs.Kind = "lvs-operator.io/v1alpha1", "VirtualServer"
	c.lists["virtualservers"][0] = vs
	c.intercept = func(w http.ResponseWriter, resource, _ string) bool {
		return resource == vs.Name && json.NewEncoder(w).Encode(vs) == nil
	}
	for _, pod := range []string{"director-lb-1", "director-lb-2"} {
		c.ports[pod][0].Servers = []telemetry.Server{
			{Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("192.0.2.1:80"), Method: "DR", State: "Up", Weight: 1},
			{Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("192.0.2.2:80"), Method: "DR", State: state, Reason: reason},
		}
	}
	return c
}

func TestSpareOfAnOlderDirector(t *testing.T) {
	t.Parallel()
	c := olderDirectors(t, &v1alpha1.Floating{}, "Up", "")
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

func TestEjectedHostOfAnOlderDirector(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]bool{"ejected: new connections and a probe failed: timeout": true, "the TCP check failed": false} {
		got, _ := olderDirectors(t, nil, "Down", reason).run(t, 0, "status -o json")
		var view struct{ Ports []telemetry.Port }
		if err := json.Unmarshal([]byte(got), &view); err != nil {
			t.Fatal(err)
		}
		if hosts := conditions.EjectedHosts(view.Ports[0].Servers); (len(hosts) == 1) != want {
			t.Errorf("with the reason %q, why would probe %d ejected hosts", reason, len(hosts))
		}
	}
}
