package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

func classicCrash(number int) round {
	return round{System: plan.KeepalivedClassic, Event: plan.NodeCrash, Round: number}
}

func TestInterruptedRunResumes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "deep", "takeover.json")
	first, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	want := []row{
		{round: classicCrash(1), Result: plan.Result{Requests: 600, Failed: 100, OutageMs: 3000, OpenConnections: 20}, Origin: harness.Origin{Commit: "a"}},
		{round: classicCrash(2), Error: "no answer", Origin: harness.Origin{Commit: "a"}},
	}
	for _, r := range want {
		if err := first.add(r); err != nil {
			t.Fatal(err)
		}
	}

	second, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, second.rows, cmp.AllowUnexported(row{})); diff != "" {
		t.Errorf("stored rows (-want +got):\n%s", diff)
	}
	ours := round{System: plan.Ours, Variant: "mh", Event: plan.NodeCrash, Round: 1}
	for _, tc := range []struct {
		round       round
		again, want bool
	}{
		{round: classicCrash(1), want: true},
		{round: classicCrash(1), again: true, want: true},
		{round: classicCrash(2), want: true},
		{round: classicCrash(2), again: true},
		{round: classicCrash(3)},
		{round: ours},
	} {
		if got := second.has(tc.round, tc.again); got != tc.want {
			t.Errorf("has(%s, again %t) = %t, want %t", tc.round, tc.again, got, tc.want)
		}
	}

	// A repeated round replaces its earlier row.
	if err := second.add(row{round: classicCrash(2), Origin: harness.Origin{Commit: "b"}}); err != nil {
		t.Fatal(err)
	}
	third, err := openResults(file, false)
	if err != nil || len(third.rows) != 2 || third.rows[1].Commit != "b" || third.rows[1].Error != "" {
		t.Errorf("openResults() after a repeated round = %+v, %v, want its new row", third, err)
	}
	if fresh, err := openResults(file, true); err != nil || len(fresh.rows) != 0 {
		t.Errorf("openResults(fresh) = %+v, %v, want no rows", fresh, err)
	}
}

func TestOpenResultsRejectsCorruptFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "takeover.json")
	if err := os.WriteFile(file, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := openResults(file, false); err == nil {
		t.Error("openResults() = nil, want an error")
	}
}

func TestScheduleAlternatesSystems(t *testing.T) {
	o, err := parse([]string{"--rounds=2", "--events=backend-rst,node-crash", "--systems=ours,keepalived-classic", "--schedulers=wrr,mh"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range schedule(o) {
		got = append(got, r.String())
	}
	want := []string{
		"keepalived-classic, node-crash, round 1", "ours wrr, node-crash, round 1", "ours mh, node-crash, round 1",
		"keepalived-classic, backend-rst, round 1", "ours wrr, backend-rst, round 1",
		"keepalived-classic, node-crash, round 2", "ours wrr, node-crash, round 2", "ours mh, node-crash, round 2",
		"keepalived-classic, backend-rst, round 2", "ours wrr, backend-rst, round 2",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("schedule (-want +got):\n%s", diff)
	}
	for _, args := range [][]string{{"--systems=vrrp"}, {"--events=fire"}, {"--rounds=0"}, {"--schedulers="}, {"more"}} {
		if _, err := parse(args, io.Discard); err == nil {
			t.Errorf("parse(%q) = nil, want an error", args)
		}
	}
}

func TestARoundWithTooFewRequestsIsStarved(t *testing.T) {
	for requests, want := range map[int]bool{plan.Rate: false, plan.Rate / 2: true} {
		if got := (plan.Result{CountedMs: 1000, Requests: requests}).Starved(); got != want {
			t.Errorf("Starved() = %t for %d requests in a second, want %t", got, requests, want)
		}
	}
}

func TestOnlyMeasuredRoundsMustShareTheOrigin(t *testing.T) {
	earlier, current := harness.Origin{Commit: "earlier"}, harness.Origin{Commit: "current"}
	stored := results{rows: []row{{Origin: earlier, Error: "failed"}, {Origin: current}}}
	if !stored.comparableWith(current) {
		t.Error("a failed round of another commit prevents its own repetition")
	}
	if stored.comparableWith(earlier) {
		t.Error("rounds of two commits count as comparable")
	}
}
