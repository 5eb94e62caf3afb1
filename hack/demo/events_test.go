package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/load"
)

func TestEventKeepsTheLossesBeforeIt(t *testing.T) {
	const summaries = `{"Requests": 9, "Failed": 2, "Outage": 100000000, "PerServer": {"rs1": 7}} {"Requests": 40, "Late": 3, "Overloaded": 4, "PerServer": {"rs2": 40}}`
	var out bytes.Buffer
	d := &demo{out: &out, client: &loadClient{requests: io.Discard, summaries: json.NewDecoder(strings.NewReader(summaries))}}
	if err := d.event(t.Context(), "name", "Title", func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	want := []step{
		{Step: "name", title: "Title", Requests: 40, Late: 3, Overloaded: 4, PerServer: map[string]int{"rs2": 40}},
		{Requests: 9, Failed: 2, OutageMs: 100, PerServer: map[string]int{"rs1": 7}},
	}
	if diff := cmp.Diff(want, append(d.steps, d.between), cmp.AllowUnexported(step{})); diff != "" {
		t.Errorf("the event and the time before it (-want +got):\n%s", diff)
	}
}

func TestOutputNamesOverloadOnlyAfterLateAnswers(t *testing.T) {
	for _, late := range []int{0, 7} {
		sum := load.Summary{Requests: 207, Failed: 2, Late: late, Overloaded: late, Outage: time.Second}
		var out bytes.Buffer
		d := &demo{out: &out, steps: make([]step, 2)}
		d.steps[0].add(sum)
		d.summary()
		for _, text := range []string{describe(sum), out.String()} {
			if strings.Contains(text, "machine seems overloaded") != (late > 0) || !strings.Contains(text, " 2 ") || !strings.Contains(text, "1000 ms") {
				t.Errorf("with 2 failed and %d late requests, the demo prints %q", late, text)
			}
		}
	}
}
