package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestInterruptedRunResumes(t *testing.T) {
	o := options{counts: []int{10, 10000}, figures: []figure{fromNothing, restart}, rounds: 2}
	file := filepath.Join(t.TempDir(), "scale.json")
	stored, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	want := []round{{1, 10}, {2, 10}, {1, 10000}}
	if diff := cmp.Diff(want, remaining(o, stored), cmp.AllowUnexported(round{})); diff != "" {
		t.Errorf("initial rounds (-want +got):\n%s", diff)
	}
	for _, r := range []row{
		{VirtualServers: 10, Round: 1, System: ours, Figure: fromNothing},
		{VirtualServers: 10, Round: 1, System: ours, Figure: restart},
		{VirtualServers: 10, Round: 1, System: ours, Figure: restartWrites},
		{VirtualServers: 10, Round: 2, System: ours, Figure: fromNothing},
		{VirtualServers: 10, Round: 2, System: ours, Figure: restart}, // Interrupted before restartWrites.
	} {
		if err := stored.add(r); err != nil {
			t.Fatal(err)
		}
	}
	reopened, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	want = []round{{2, 10}, {1, 10000}}
	if diff := cmp.Diff(want, remaining(o, reopened), cmp.AllowUnexported(round{})); diff != "" {
		t.Errorf("rounds after an interruption (-want +got):\n%s", diff)
	}
}

func TestRoundIsIncompleteWithoutBaselines(t *testing.T) {
	o := options{counts: []int{10, 2000}, figures: []figure{statuses, memory}, systems: systems(), rounds: 1}
	stored := &results{}
	for _, r := range []row{
		{VirtualServers: 10, System: ours, Figure: statuses},
		{VirtualServers: 10, System: ours, Figure: memoryPeak},
		{VirtualServers: 10, System: bare, Figure: statuses}, // keepalived's memory is missing.
		{VirtualServers: 2000, System: ours, Figure: statuses},
		{VirtualServers: 2000, System: ours, Figure: memoryPeak},
		{VirtualServers: 2000, System: bare, Figure: statuses}, // keepalived does not run at this size.
	} {
		r.Round = 1
		if err := stored.add(r); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff([]round{{1, 10}}, remaining(o, stored), cmp.AllowUnexported(round{})); diff != "" {
		t.Errorf("remaining rounds (-want +got):\n%s", diff)
	}
}

func TestAddKeepsFirstValue(t *testing.T) {
	r := &results{}
	for _, value := range []float64{1, 2} {
		if err := r.add(row{VirtualServers: 10, Round: 1, System: ours, Figure: memory, Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	if len(r.rows) != 1 || r.rows[0].Value != 1 {
		t.Errorf("rows = %v, want the first one", r.rows)
	}
}

func TestUsageErrorsExitWithStatus2(t *testing.T) {
	for want, args := range map[string][]string{
		`--figure "speed"`: {"--figure", "speed"},
		"--n 0":            {"--n", "0"},
		"--rounds 0":       {"--rounds", "0"},
		`unknown argument`: {"now"},
	} {
		var stdout, stderr strings.Builder
		if code := command().Run(t.Context(), args, &stdout, &stderr); code != 2 || !strings.Contains(stderr.String(), want) {
			t.Errorf("Run(%q) = %d, %q, want 2 and %q", args, code, stderr.String(), want)
		}
	}
}
