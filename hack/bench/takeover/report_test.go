package main

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

func TestStatistics(t *testing.T) {
	for want, numbers := range map[string][]int64{
		"7":              {7},
		"3":              {3, 3, 3},
		"20 (10 to 900)": {900, 10, 20},
		"15 (10 to 40)":  {40, 20, 10, 10},
	} {
		if got := statisticsOf(numbers).String(); got != want {
			t.Errorf("statisticsOf(%v) = %s, want %s", numbers, got, want)
		}
	}
}

func measured(system plan.System, variant string, number int, outage int64) row {
	return row{
		round: round{System: system, Variant: variant, Event: plan.NodeCrash, Round: number},
		Result: plan.Result{
			Requests: 600, CountedMs: 12000, Failed: int(outage / 20), OutageMs: outage, FailingMs: outage,
			OpenConnections: 20, Survived: number, Moves: 1, CPUPercent: 7,
		},
		Origin: harness.Origin{At: "2026-01-02T03:04:05Z", Commit: "abc", Machine: "a machine"},
	}
}

func TestReportShowsMediansAndFailedRounds(t *testing.T) {
	broken := measured(plan.KeepalivedClassic, "", 4, 99999)
	broken.Error = "it\nbroke"
	rows := []row{
		measured(plan.Ours, "wrr", 1, 400), measured(plan.Ours, "mh", 1, 500),
		measured(plan.KeepalivedClassic, "", 1, 3000), measured(plan.KeepalivedClassic, "", 2, 2800),
		measured(plan.KeepalivedClassic, "", 3, 3300), broken,
	}
	want := `Measured on 2026-01-02 at commit abc. Hardware: a machine.

| event | system | rounds | outage, ms | failing, ms | failed requests | surviving connections | moves | CPU, % |
|---|---|---|---|---|---|---|---|---|
| node-crash | keepalived-classic | 3, and 1 that could not be measured | 3000 (2800 to 3300) | 3000 (2800 to 3300) | 150 (140 to 165) of 600 | 2 (1 to 3) of 20 | 1 | 7 |
| node-crash | ours, wrr | 1 | 400 | 400 | 20 of 600 | 1 of 20 | 1 | 7 |
| node-crash | ours, mh | 1 | 500 | 500 | 25 of 600 | 1 of 20 | 1 | 7 |

Not measured: keepalived-classic, node-crash, round 4: it broke
`
	if diff := cmp.Diff(want, report(rows)); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
	rows[1].Commit, rows[2].Requests, rows[2].MovedBefore = "def", 500, 2
	text := report(rows)
	for _, warning := range []string{"several commits", "In 1 rounds the client could not keep up", "moved 2 times before the event: keepalived-classic, node-crash, round 1"} {
		if !strings.Contains(text, warning) {
			t.Errorf("report does not contain %q:\n%s", warning, text)
		}
	}
}
