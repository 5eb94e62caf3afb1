package natcheck

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestSilent(t *testing.T) {
	// Each reading has the connections and the replies.
	type readings [][2]uint64
	for name, tc := range map[string]struct {
		readings           readings
		interval           time.Duration
		severalPorts, want bool
	}{
		"idle":                      {readings: readings{{0, 0}, {0, 0}}},
		"replying":                  {readings: readings{{5, 9}, {9, 20}, {9, 20}}},
		"never replied":             {readings: readings{{3, 0}, {3, 0}}, want: true},
		"stopped replying":          {readings: readings{{5, 9}, {7, 9}, {8, 9}, {8, 9}}, want: true},
		"handshakes in progress":    {readings: readings{{5, 9}, {50, 9}}},
		"too few connections":       {readings: readings{{2, 0}, {2, 0}}},
		"repaired":                  {readings: readings{{3, 0}, {3, 0}, {4, 1}}},
		"added again":               {readings: readings{{9, 0}, {9, 0}, {1, 0}, {1, 0}}},
		"expired":                   {readings: readings{{3, 0}, {3, 0}}, interval: expiry},
		"a scan of unused ports":    {readings: readings{{5, 9}, {50, 9}, {90, 9}}, severalPorts: true},
		"never replied on any port": {readings: readings{{3, 0}, {3, 0}}, severalPorts: true, want: true},
	} {
		h, now := history{}, time.Now()
		for _, reading := range tc.readings {
			now = now.Add(tc.interval)
			h = h.next(telemetry.Traffic{Connections: reading[0], Sent: &telemetry.Volume{Packets: reading[1]}}, now)
		}
		if got := h.silent(tc.severalPorts); got != tc.want {
			t.Errorf("%s: silent() = %t, want %t", name, got, tc.want)
		}
	}
}
