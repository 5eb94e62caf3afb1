package main

import (
	"io"
	"os"
	"path/filepath"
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
			OpenConnections: 20, Survived: number, Moves: 1,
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
	rows[0].Event = plan.BackendRST
	want := `Measured on 2026-01-02 at commit abc. Hardware: a machine.

| Director's event | System | Rounds | Surviving connections | Moves |
|---|---|---|---|---|
| node-crash | keepalived-classic | 3 | 2 (1 to 3) of 20 | 1 |
| node-crash | ours, mh | 1 | 1 of 20 | 1 |

| Real server's event | System | Rounds | Surviving connections | Failing, ms | Failed requests |
|---|---|---|---|---|---|
| backend-rst | ours, wrr | 1 | 1 of 20 | 400 | 20 of 600 |

Not measured: keepalived-classic, node-crash, round 4: it broke
`
	if diff := cmp.Diff(want, report(rows)); diff != "" {
		t.Errorf("report (-want +got):\n%s", diff)
	}
	rows[2].MovedBefore = 2
	if text := report(rows); !strings.Contains(text, "moved 2 times before the event: keepalived-classic, node-crash, round 1") {
		t.Errorf("the report omits a false takeover:\n%s", text)
	}
}

func TestOnlySoundResultsArePublished(t *testing.T) {
	for name, change := range map[string]func(*row){
		"sound":          func(*row) {},
		"failed round":   func(r *row) { r.Error = "too busy" },
		"another commit": func(r *row) { r.Commit = "def" },
	} {
		o := options{out: filepath.Join(t.TempDir(), "results.json"), docs: filepath.Join(t.TempDir(), "page.md")}
		rows := []row{measured(plan.Ours, "wrr", 1, 400), measured(plan.Ours, "wrr", 2, 400)}
		change(&rows[1])
		if err := harness.WriteResults(o.out, rows); err != nil {
			t.Fatal(err)
		}
		err := compare(t.Context(), o, io.Discard)
		_, statErr := os.Stat(o.docs)
		succeeded := err == nil
		published := statErr == nil
		if want := name == "sound"; succeeded != want || published != want {
			t.Errorf("%s: compare() = %v, published = %t", name, err, published)
		}
	}
}
