package main

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func attempt(scenario string, outcome status, fingerprint string, seconds float64) result {
	r := result{Scenario: scenario, Status: outcome, Fingerprint: fingerprint, Seconds: seconds, Commit: "abc", Began: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	if outcome != passed {
		r.Reason = "why"
	}
	return r
}

func TestSelectScenarios(t *testing.T) {
	for pattern, want := range map[string][]string{
		"": {"TestBGP", "TestNAT", "TestNATPorts"}, "NAT$|BGP": {"TestBGP", "TestNAT"}, "Typo": nil, "(": nil, "NAT|BGP/subtest": nil,
	} {
		got, err := selectScenarios([]string{"TestNAT", "TestBGP", "TestNATPorts"}, pattern)
		if !cmp.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("selectScenarios(%q) = %q, %v, want %q", pattern, got, err, want)
		}
	}
}

func TestPending(t *testing.T) {
	h := history{
		attempt("Done", passed, "now", 1), attempt("Done", failed, "other", 1),
		attempt("Short", passed, "other", 900), attempt("Short", passed, "other", 10), attempt("Short", failed, "other", 900),
		attempt("Long", passed, "other", 100),
		attempt("FailedTwice", failed, "now", 1), attempt("FailedTwice", failed, "now", 1),
		attempt("Failed", failed, "now", 1), attempt("Skipped", skipped, "now", 1),
	}
	got := h.pending([]string{"Done", "FailedTwice", "Failed", "Skipped", "Short", "Long", "New"}, "now")
	if diff := cmp.Diff([]string{"New", "Long", "Short", "Failed", "Skipped", "FailedTwice"}, got); diff != "" {
		t.Errorf("pending() (-want +got):\n%s", diff)
	}
}

func TestTable(t *testing.T) {
	h := history{
		attempt("Good", failed, "other", 1), attempt("Good", passed, "now", 61.4), attempt("Bad", failed, "now", 2), attempt("Skip", skipped, "now", 0),
		attempt("Flaky", failed, "now", 3), attempt("Flaky", passed, "now", 4), attempt("Stale", passed, "other", 5),
	}
	const want = `SCENARIO  RESULT   TIME  COMMIT  DETAILS
Good      passed   1m1s  abc     -
Bad       failed   2s    abc     why (/r/Bad/20260102-030405.000000.log)
Skip      skipped  0s    abc     why (/r/Skip/20260102-030405.000000.log)
Flaky     passed   4s    abc     attempts that failed before: 1; why (/r/Flaky/20260102-030405.000000.log)
Stale     not run  -     -       -

2 passed (1 after a failure), 1 failed, 1 skipped, 1 not run
`
	got, _ := h.table([]string{"Good", "Bad", "Skip", "Flaky", "Stale"}, "now", "/r")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("table() (-want +got):\n%s", diff)
	}
	for scenario, want := range map[string]bool{"Flaky": true, "Bad": false, "Skip": false, "Stale": false} {
		if _, allPassed := h.table([]string{"Good", scenario}, "now", "/r"); allPassed != want {
			t.Errorf("with %s, all passed = %t, want %t", scenario, allPassed, want)
		}
	}
}

func TestLoadHistoryIgnoresPartialResults(t *testing.T) {
	dir, whole, partial := t.TempDir(), attempt("TestA", failed, "now", 1), attempt("TestB", passed, "now", 1)
	for _, r := range []result{whole, partial} {
		must(t, os.Mkdir(dir+"/"+r.Scenario, 0o700))
		must(t, r.save(dir))
	}
	must(t, os.Truncate(partial.file(dir, ".json"), 60))
	got, err := loadHistory(dir)
	must(t, err)
	if diff := cmp.Diff(history{whole}, got); diff != "" {
		t.Errorf("loadHistory() (-want +got):\n%s", diff)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
