package robustness

import (
	"strings"
	"testing"
	"time"
)

func TestCheckRoles(t *testing.T) {
	const s = time.Second
	seen := func(at time.Duration, entry string, announcers ...string) Observation {
		return Observation{At: at, RouterEntry: entry, Announcers: announcers}
	}
	first, second, third := Directors[0], Directors[1], Directors[2]
	takeover := func(at time.Duration) []Observation { return []Observation{seen(at, second, second)} }
	overlap := func(length time.Duration) []Observation {
		return []Observation{seen(10*s, second, first, second), seen(10*s+length, second, second)}
	}
	for name, tc := range map[string]struct {
		event string
		// The first director announces until the observations begin. The second one's activation is at their start.
		observations []Observation
		want         string
	}{
		"a takeover":                            {"10s 40s disconnect director1", takeover(11 * s), ""},
		"no takeover":                           {"10s 40s disconnect director1", takeover(21 * s), "no director announced for 11s"},
		"a takeover after a standby's failure":  {"10s 40s disconnect director3", takeover(11 * s), "director2 became active"},
		"a takeover long after its cause":       {"10s 1s drain director1", takeover(32 * s), "director2 became active"},
		"a handover":                            {"10s 40s drain director1", overlap(s / 2), ""},
		"a handover that does not end":          {"10s 40s drain director1", overlap(2 * s), "announced for 2s"},
		"a holder without the API server":       {"10s 40s block-api director1", overlap(2 * s), ""},
		"a lasting split brain":                 {"10s 40s block-api director1", overlap(11 * s), "announced for 11s"},
		"a late announcement after a partition": {"1s 9s disconnect director1", []Observation{seen(5*s, second, second), seen(10*s, first, second), seen(15*s, second, second)}, ""},
		"no announcement after a partition":     {"1s 9s disconnect director1", []Observation{seen(5*s, second, second), seen(10*s, first, second)}, "the router sent to director1"},
		"a missing announcement":                {"10s 40s drain director1", []Observation{seen(10*s, third, second)}, "the router sent to director3"},
	} {
		t.Run(name, func(t *testing.T) {
			schedule, err := Parse(tc.event)
			if err != nil {
				t.Fatal(err)
			}
			e := schedule[0]
			report := CheckRoles(History{
				Length:       time.Minute,
				Records:      []Record{{Event: e, Began: e.At, Applied: e.At, Undone: e.At + e.For, Recovered: e.At + e.For}},
				Requests:     []Request{{Service: DR, Server: DRHosts[0]}},
				Observations: append([]Observation{seen(0, first, first)}, tc.observations...),
				Transitions:  []Transition{{At: tc.observations[0].At, Director: second, Active: true}},
			})
			var got []string
			for _, v := range report.Violations {
				got = append(got, v.Text)
			}
			if len(got) != min(len(tc.want), 1) || !strings.Contains(strings.Join(got, ""), tc.want) {
				t.Errorf("the violations are %q, want %q", got, tc.want)
			}
		})
	}
}
