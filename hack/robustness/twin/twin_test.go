package twin

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestCompare(t *testing.T) {
	ours := func(pod PodState, outcome Outcome) Result {
		return Result{Client: "pod", Traffic: Session, Pod: pod, Outcome: outcome}
	}
	twin := func(pod PodState, outcome Outcome) Result {
		return Result{Twin: true, Client: "pod", Traffic: Session, Pod: pod, Outcome: outcome}
	}
	otherClient := twin(Ready, Failed)
	otherClient.Client = "node"
	oversized := Result{Client: "node", Traffic: LargeDatagrams, Pod: Ready, Outcome: Failed, Setting: Setting{ModeProxy: true, OnDirector: true}}
	for name, tc := range map[string]struct {
		results       []Result
		worse, better int
	}{
		"both work":                     {[]Result{ours(Ready, Worked), twin(Ready, Worked)}, 0, 0},
		"both fail":                     {[]Result{ours(Ready, Failed), twin(Ready, Failed)}, 0, 0},
		"only the Service fails":        {[]Result{ours(Ready, Failed), twin(Ready, Worked)}, 1, 0},
		"only the twin fails":           {[]Result{ours(Ready, Worked), twin(Ready, Failed)}, 0, 1},
		"the twin only moves":           {[]Result{ours(Ready, Failed), twin(Ready, Moved)}, 1, 0},
		"the twin's pod is deleted":     {[]Result{ours(Ready, Failed), twin(Deleted, Failed)}, 1, 1},
		"the twin fails another client": {[]Result{ours(Ready, Failed), otherClient}, 1, 1},
		"an intended difference":        {[]Result{oversized}, 0, 0},
		"a flow leaves its pod early":   {[]Result{ours(Terminating, Moved)}, 1, 0},
	} {
		if got := Compare(tc.results); len(got.Worse) != tc.worse || len(got.Better) != tc.better {
			t.Errorf("%s: got %+v, want %d worse and %d better", name, got, tc.worse, tc.better)
		}
	}
}

func TestDifferencesMatchTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/reference/services.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(guide), "| Case | Why | What happens here |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var documented, intended [][]string
	for row := range strings.Lines(table) {
		documented = append(documented, strings.Split(strings.TrimPrefix(row, "| "), " | ")[:2])
	}
	for _, d := range Differences {
		intended = append(intended, []string{d.Case, string(d.Ground)})
	}
	if diff := cmp.Diff(intended, documented); diff != "" {
		t.Errorf("the differences from kube-proxy (-suite +guide):\n%s", diff)
	}
}
