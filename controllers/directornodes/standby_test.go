package directornodes

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func standby(node *corev1.Node) {
	labeled(node)
	excluded(node)
	node.Annotations[v1alpha1.AnnotationChosenDirector] = chosenStandby
}

// settle applies the choice until nothing changes, and returns its steps, such as "+a=true -b".
func settle(t rapid.TB, c choice, nodes []corev1.Node) string {
	t.Helper()
	var steps []string
	for range 2*len(nodes) + 1 {
		switch label, unlabel := c.next(nodes); {
		case label != nil:
			annotation := c.annotationFor(label, nodes)
			labeled(label)
			label.Annotations[v1alpha1.AnnotationChosenDirector] = annotation
			steps = append(steps, "+"+label.Name+"="+annotation)
		case unlabel != nil:
			delete(unlabel.Labels, "director")
			delete(unlabel.Annotations, v1alpha1.AnnotationChosenDirector)
			steps = append(steps, "-"+unlabel.Name)
		default:
			return strings.Join(steps, " ")
		}
	}
	t.Fatalf("the choice does not converge: %v", steps)
	return ""
}

func TestExcludedStandby(t *testing.T) {
	type nodes = []corev1.Node
	ready := func(name string, change ...func(*corev1.Node)) corev1.Node {
		return newNode(name, corev1.ConditionTrue, time.Hour, change...)
	}
	for name, tc := range map[string]struct {
		count   int
		allowed bool
		nodes   nodes
		want    string
	}{
		"all are excluded":        {3, false, nodes{ready("a", excluded), ready("b", excluded), ready("c", excluded)}, "+a=true +b=standby"},
		"the same, upgraded":      {3, false, nodes{ready("a", excluded), ready("b", excluded, chosen)}, "+a=standby"},
		"one director is desired": {1, true, nodes{ready("a", excluded), ready("b", excluded)}, "+a=true"},
		"one worker by default":   {3, false, nodes{ready("a", excluded), ready("b", excluded), ready("w")}, "+w=true"},
		"one worker, if allowed":  {3, true, nodes{ready("a", excluded), ready("b", excluded), ready("w")}, "+w=true +a=standby"},
		"two workers":             {3, true, nodes{ready("a", excluded), ready("v"), ready("w")}, "+v=true +w=true"},
		"a second worker joins":   {3, true, nodes{ready("a", standby), ready("v"), ready("w", chosen)}, "+v=true -a"},
		"it joins at the count":   {2, true, nodes{ready("a", standby), ready("v"), ready("w", chosen)}, "+v=true -a"},
		"a first worker joins":    {3, false, nodes{ready("a", excluded, chosen), ready("b", standby), ready("w")}, "+w=true -b"},
		"the value is removed":    {3, false, nodes{ready("a", standby), ready("w", chosen)}, "-a"},
		"the value stays":         {3, true, nodes{ready("a", standby), ready("w", chosen)}, ""},
		"no value, a user's node": {3, false, nodes{ready("a", excluded, labeled), ready("w", chosen)}, ""},
		"no value, a far worker":  {3, false, nodes{ready("a", excluded, chosen), ready("b", standby), ready("elsewhere")}, ""},
		"no value, a lost worker": {3, false, nodes{ready("a", standby), newNode("w", corev1.ConditionUnknown, time.Hour, chosen)}, ""},
		"a user has labeled one":  {3, true, nodes{ready("a", excluded), ready("w", labeled)}, ""},
		"a user has opted out":    {3, true, nodes{ready("a", excluded, optedOut), ready("w", chosen)}, ""},
		"another network":         {3, true, nodes{ready("elsewhere", excluded), ready("w", chosen)}, ""},
		"a director is excluded":  {3, true, nodes{ready("a", chosen, excluded), ready("v", chosen), ready("w", chosen)}, ""},
		"an uninstallation":       {0, true, nodes{ready("a", standby), ready("b", excluded)}, "-a"},
		"the worker is lost": {
			3, true, nodes{ready("a", standby), ready("b", excluded), newNode("w", corev1.ConditionUnknown, time.Hour, chosen)}, "+b=standby",
		},
	} {
		c := choose(tc.count)
		c.excludedStandby = tc.allowed
		if got := settle(t, c, tc.nodes); got != tc.want {
			t.Errorf("%s: the steps are %q, want %q", name, got, tc.want)
		}
	}
}

func TestStandbyStaysUntilTwoOthersHaveItsConnections(t *testing.T) {
	warm, cold := directorState{ready: true, syncing: true, synced: true}, directorState{ready: true, syncing: true}
	for second, want := range map[directorState]string{cold: "", warm: "-a"} {
		c := choose(3)
		c.excludedStandby = true
		c.directors = map[string]directorState{"a": warm, "v": second, "w": warm}
		nodes := []corev1.Node{
			newNode("a", corev1.ConditionTrue, time.Hour, standby),
			newNode("v", corev1.ConditionTrue, time.Hour, chosen),
			newNode("w", corev1.ConditionTrue, time.Hour, chosen),
		}
		if got := settle(t, c, nodes); got != want {
			t.Errorf("beside %+v, the steps are %q, want %q", second, got, want)
		}
	}
}

// The standby may be the active director when the value is removed.
func TestUnwantedStandbyStaysUntilTheWorkerCanTakeOver(t *testing.T) {
	warm := directorState{ready: true, syncing: true, synced: true}
	for worker, want := range map[directorState]string{
		{}:                           "",
		{ready: true, syncing: true}: "",
		{ready: true, syncing: true, synced: true, dead: true}: "",
		warm: "-a",
	} {
		c := choose(3)
		c.directors = map[string]directorState{"a": warm, "w": worker}
		nodes := []corev1.Node{newNode("a", corev1.ConditionTrue, time.Hour, standby), newNode("w", corev1.ConditionTrue, time.Hour, chosen)}
		if got := settle(t, c, nodes); got != want {
			t.Errorf("beside %+v, the steps are %q, want %q", worker, got, want)
		}
	}
}
