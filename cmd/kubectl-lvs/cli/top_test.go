package cli

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestCachedColumn(t *testing.T) {
	at := func(seconds int64, packets uint64, cached *telemetry.Volume) *overview.Overview {
		pod := telemetry.Server{Via: netip.MustParseAddr("192.0.2.31"), Traffic: &telemetry.Traffic{Received: telemetry.Volume{Packets: packets}, Cached: cached}}
		responses := map[cluster.Reporter]time.Time{{Component: cluster.Agent}: time.Unix(seconds, 0)}
		return &overview.Overview{Responses: responses, Ports: []overview.Port{{Servers: []overview.Server{{Server: pod}}}}}
	}
	for name, tc := range map[string]struct {
		before, after *telemetry.Volume
		want          string
	}{
		"no cache":   {nil, nil, ""},
		"first hits": {nil, &telemetry.Volume{Packets: 50}, " 25%"},
		"steady":     {&telemetry.Volume{Packets: 50}, &telemetry.Volume{Packets: 200}, " 75%"},
		"reset":      {&telemetry.Volume{Packets: 50}, &telemetry.Volume{Packets: 10}, " 0%"},
	} {
		o := at(2, 300, tc.after)
		o.AddRates(at(0, 100, tc.before))
		var out strings.Builder
		printTop(&out, o, true)
		if got := out.String(); strings.Contains(got, "CACHED") != (tc.want != "") || !strings.HasSuffix(got, tc.want+"\n") {
			t.Errorf("%s: want the share %q, got:\n%s", name, tc.want, got)
		}
	}
}
