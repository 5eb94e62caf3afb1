package export

import (
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestSyncSeries(t *testing.T) {
	const held, expected = "lvs_director_sync_entries", "lvs_director_sync_expected_entries"
	for name, tc := range map[string]struct {
		from    source
		syncing bool
		want    map[string]float64
	}{
		"a standby":           {source{ports: 3}, true, map[string]float64{held: 21}},
		"the active director": {source{ports: 3, announced: true}, true, map[string]float64{held: 21, expected: 21}},
		"without sync":        {source{ports: 3, announced: true}, false, map[string]float64{}},
		"a failed read":       {source{ports: 3, err: errors.New("timeout")}, true, map[string]float64{}},
	} {
		sums, _ := gather(t, &Collector{
			Source: &tc.from, Director: &tc.from, MaxSeries: enoughSeries, Log: slog.New(slog.DiscardHandler),
			SyncScope: func(vip netip.Addr) (telemetry.SyncScope, bool) {
				return telemetry.SyncScope{Pool: "default", Group: int(vip.As4()[3] % 2)}, tc.syncing
			},
		})
		maps.DeleteFunc(sums, func(name string, _ float64) bool { return name != held && name != expected })
		if diff := cmp.Diff(tc.want, sums); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestHandshakesAreNotExpectedOnStandbys(t *testing.T) {
	for name, tc := range map[string]struct {
		traffic telemetry.Traffic
		want    float64
	}{
		"idle connections":             {telemetry.Traffic{Active: 500, Rate: &telemetry.Rate{}}, 500},
		"a SYN flood":                  {telemetry.Traffic{Active: 6000, Rate: &telemetry.Rate{Connections: 100}}, 0},
		"UDP, or closed connections":   {telemetry.Traffic{Active: 5, Inactive: 9000, Rate: &telemetry.Rate{Connections: 100}}, 9000},
		"idle connections and a probe": {telemetry.Traffic{Active: 500, Rate: &telemetry.Rate{Connections: 1}}, 380},
	} {
		if got := tc.traffic.SyncedEntries(); got != tc.want {
			t.Errorf("%s: %v entries are expected, want %v", name, got, tc.want)
		}
	}
}
