package reconciler

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestCollectingDoesNotGrowWithServices(t *testing.T) {
	allocations := func(count uint16) float64 {
		services := map[flowcache.Service]bool{}
		for port := range count {
			services[flowcache.Service{Ports: netstate.PortRange{First: port}}] = true
		}
		c := counters{file: filepath.Join(t.TempDir(), hits.FileName)}
		added := map[hits.Path]telemetry.Volume{{Target: flowcache.Service{}.Target()}: {Packets: 1}}
		err := c.setServices(services)
		result := testing.AllocsPerRun(5, func() { err = errors.Join(err, c.add(t.Context(), added, nil)) })
		if err != nil || len(c.report.Entries) != 1 {
			t.Fatalf("the report has %v: %v", c.report.Entries, err)
		}
		return result
	}
	if one, many := allocations(1), allocations(10000); many > 2*one {
		t.Errorf("%.0f allocations with one service, and %.0f with 10,000", one, many)
	}
}
