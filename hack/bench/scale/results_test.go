package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestARunGoesOnWhereItWas(t *testing.T) {
	o := options{counts: []int{10, 10000}, figures: []figure{fromNothing, restart}, rounds: 2}
	file := filepath.Join(t.TempDir(), "scale.json")
	kept, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	want := []round{{1, 10}, {2, 10}, {1, 10000}}
	if diff := cmp.Diff(want, left(o, kept), cmp.AllowUnexported(round{})); diff != "" {
		t.Errorf("at the beginning (-want +got):\n%s", diff)
	}
	for _, one := range []row{
		{VirtualServers: 10, Round: 1, System: ours, Figure: fromNothing},
		{VirtualServers: 10, Round: 1, System: ours, Figure: restart},
		{VirtualServers: 10, Round: 1, System: ours, Figure: restartEdit},
		{VirtualServers: 10, Round: 2, System: ours, Figure: fromNothing},
		{VirtualServers: 10, Round: 2, System: ours, Figure: restart}, // and then it was interrupted
	} {
		if err := kept.add(one); err != nil {
			t.Fatal(err)
		}
	}
	again, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	want = []round{{2, 10}, {1, 10000}}
	if diff := cmp.Diff(want, left(o, again), cmp.AllowUnexported(round{})); diff != "" {
		t.Errorf("after an interruption (-want +got):\n%s", diff)
	}
}

func TestARoundIsNotWholeWithoutItsPeers(t *testing.T) {
	o := options{counts: []int{10, 2000}, figures: []figure{statuses, memory}, systems: systems(), rounds: 1}
	kept := &results{}
	for _, one := range []row{
		{VirtualServers: 10, System: ours, Figure: statuses},
		{VirtualServers: 10, System: ours, Figure: memoryPeak},
		{VirtualServers: 10, System: bare, Figure: statuses}, // keepalived's memory is missing
		{VirtualServers: 2000, System: ours, Figure: statuses},
		{VirtualServers: 2000, System: ours, Figure: memoryPeak},
		{VirtualServers: 2000, System: bare, Figure: statuses}, // and is not measured here
	} {
		one.Round = 1
		if err := kept.add(one); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff([]round{{1, 10}}, left(o, kept), cmp.AllowUnexported(round{})); diff != "" {
		t.Errorf("what is left (-want +got):\n%s", diff)
	}
}

func TestAValueIsKeptOnce(t *testing.T) {
	r := &results{}
	for _, value := range []float64{1, 2} {
		if err := r.add(row{VirtualServers: 10, Round: 1, System: ours, Figure: memory, Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	if len(r.rows) != 1 || r.rows[0].Value != 1 {
		t.Errorf("the rows are %v, want the first one", r.rows)
	}
}

func TestMisuseIsToldApart(t *testing.T) {
	for want, args := range map[string][]string{
		`--figure "speed"`: {"--figure", "speed"},
		"--n 0":            {"--n", "0"},
		"--rounds 0":       {"--rounds", "0"},
		`unknown argument`: {"now"},
	} {
		var out, complaint strings.Builder
		if code := run(t.Context(), args, &out, &complaint); code != 2 || !strings.Contains(complaint.String(), want) {
			t.Errorf("run(%q) = %d, %q, want 2 and %q", args, code, complaint.String(), want)
		}
	}
}
