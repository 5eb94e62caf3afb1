package preflight

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestCapacity(t *testing.T) {
	directors := func(mib, neighbors6 int64) map[cluster.Reporter]telemetry.Capacity {
		return map[cluster.Reporter]telemetry.Capacity{
			{Node: "unlimited"}: {Memory: telemetry.Usage{Used: 1 << 40}},
			{Node: "lb-1"}: {
				Memory:    telemetry.Usage{Used: mib << 20, Limit: 512 << 20},
				Neighbors: map[string]telemetry.Usage{"ipv4": {Used: 20, Limit: 1024}, "ipv6": {Used: neighbors6, Limit: 1024}},
			},
		}
	}
	for want, results := range map[string][]Result{
		`^\[\]$`: capacity(nil, 800),
		"warning a director with Linux's defaults needs up to 900": capacity(nil, 900),
		"memory ok lb-1 .* table ok lb-1 needs up to 20 of":        capacity(directors(400, 0), 3),
		"memory warning lb-1 .* 420 of 512 MiB.* 1024Mi":           capacity(directors(420, 0), 3),
		`table warning lb-1 .*ipv4\S+ to 4096`:                     capacity(directors(50, 0), 900),
		`table warning lb-1 .*ipv6\S+ to 4096`:                     capacity(directors(50, 900), 3),
	} {
		if got := fmt.Sprint(results); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
