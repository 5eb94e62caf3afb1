package directornodes

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/nodelabel"
)

var now = time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)

// newNode returns a node whose Ready condition has had a status for the given time.
func newNode(name string, status corev1.ConditionStatus, since time.Duration, change ...func(*corev1.Node)) corev1.Node {
	node := corev1.Node{
		Name: name, Labels: map[string]string{corev1.LabelOSStable: "linux"}, Annotations: map[string]string{},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeReady, Status: status, LastTransitionTime: metav1.NewTime(now.Add(-since))},
		}},
	}
	for _, with := range change {
		with(&node)
	}
	return node
}

func labeled(node *corev1.Node) { node.Labels["director"] = "true" }
func chosen(node *corev1.Node) {
	labeled(node)
	node.Annotations[v1alpha1.AnnotationChosenDirector] = "true"
}
func optedOut(node *corev1.Node) { node.Labels["director"] = "false" }
func cordoned(node *corev1.Node) { node.Spec.Unschedulable = true }
func excluded(node *corev1.Node) { node.Labels[corev1.LabelNodeExcludeBalancers] = "" }

func choose(count int) choice {
	return choice{
		labels: map[string]string{"director": "true"}, count: count, now: now,
		ranges:    []announces{func(node *corev1.Node) bool { return node.Name != "elsewhere" }},
		joinsPool: func(*corev1.Node) bool { return true },
		directors: map[string]directorState{"busy": {}},
	}
}

func TestNext(t *testing.T) {
	const ready, lost = corev1.ConditionTrue, corev1.ConditionUnknown
	for name, tc := range map[string]struct {
		count                  int
		nodes                  []corev1.Node
		wantLabel, wantUnlabel string
	}{
		"the node that has been Ready longest": {
			count: 2, nodes: []corev1.Node{newNode("a", ready, time.Hour), newNode("b", ready, 2*time.Hour)}, wantLabel: "b",
		},
		"enough nodes are labeled": {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour), newNode("b", ready, time.Minute, chosen)}},
		"a user chooses":           {count: 3, nodes: []corev1.Node{newNode("a", ready, time.Hour), newNode("b", ready, time.Hour, labeled)}},
		"no eligible node": {count: 1, nodes: []corev1.Node{
			newNode("a", ready, time.Hour, optedOut), newNode("b", ready, time.Hour, cordoned), newNode("c", lost, time.Hour), newNode("elsewhere", ready, time.Hour),
			newNode("d", ready, time.Hour, func(node *corev1.Node) { node.Labels[corev1.LabelOSStable] = "windows" }),
		}},
		"an excluded node if there is no other": {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour, excluded)}, wantLabel: "a"},
		"no excluded node beside another":       {count: 2, nodes: []corev1.Node{newNode("a", ready, time.Hour, excluded), newNode("b", ready, time.Minute, chosen)}},
		"the exclude label is false": {count: 2, wantLabel: "a", nodes: []corev1.Node{
			newNode("a", ready, time.Hour, func(node *corev1.Node) { node.Labels[corev1.LabelNodeExcludeBalancers] = "false" }),
			newNode("b", ready, time.Minute, chosen),
		}},
		"a node is briefly NotReady":              {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour), newNode("b", lost, time.Minute, chosen)}},
		"a lost node gets a replacement":          {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour), newNode("b", lost, time.Hour, chosen)}, wantLabel: "a"},
		"a replaced node is unlabeled":            {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour, chosen), newNode("b", lost, time.Hour, chosen)}, wantUnlabel: "b"},
		"all nodes are lost":                      {count: 1, nodes: []corev1.Node{newNode("a", lost, time.Hour), newNode("b", lost, time.Hour, chosen)}},
		"too many nodes are labeled":              {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour, chosen), newNode("b", ready, time.Minute, chosen)}, wantUnlabel: "b"},
		"a user opts a node out":                  {count: 1, nodes: []corev1.Node{newNode("a", ready, time.Hour, chosen, optedOut), newNode("b", ready, time.Hour)}, wantUnlabel: "a"},
		"uninstallation, and a director has left": {nodes: []corev1.Node{newNode("a", ready, time.Hour, chosen), newNode("busy", ready, time.Minute, chosen)}, wantUnlabel: "a"},
		"uninstallation, and a director remains":  {nodes: []corev1.Node{newNode("busy", ready, time.Minute, chosen)}},
	} {
		t.Run(name, func(t *testing.T) {
			label, unlabel := choose(tc.count).next(tc.nodes)
			if nameOf(label) != tc.wantLabel || nameOf(unlabel) != tc.wantUnlabel {
				t.Errorf("label %q and unlabel %q, want %q and %q", nameOf(label), nameOf(unlabel), tc.wantLabel, tc.wantUnlabel)
			}
		})
	}
}

func nameOf(node *corev1.Node) string {
	if node == nil {
		return ""
	}
	return node.Name
}

// The choice converges for any nodes, and then has as many working directors as possible.
func TestChoiceConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		count := rapid.IntRange(0, 3).Draw(t, "count")
		nodes := make([]corev1.Node, rapid.IntRange(0, 6).Draw(t, "nodes"))
		for i := range nodes {
			changes := rapid.SampledFrom([][]func(*corev1.Node){nil, nil, {chosen}, {optedOut}, {cordoned}, {excluded}, {chosen, excluded}, {standby}}).Draw(t, "kind")
			status := rapid.SampledFrom([]corev1.ConditionStatus{corev1.ConditionTrue, corev1.ConditionTrue, corev1.ConditionUnknown}).Draw(t, "ready")
			nodes[i] = newNode(string(rune('a'+i)), status, time.Duration(rapid.IntRange(1, 60).Draw(t, "minutes"))*time.Minute, changes...)
		}
		c := choose(count)
		c.excludedStandby = rapid.Bool().Draw(t, "excludedStandby")
		settle(t, c, nodes)
		working, eligible := 0, 0
		for i := range nodes {
			if choose(count).isLabeled(&nodes[i]) && !choose(count).isLost(&nodes[i]) {
				working++
			}
			if choose(count).isEligible(&nodes[i], false) && !nodelabel.IsExcluded(&nodes[i]) {
				eligible++
			}
		}
		if working > count || working < count && eligible > 0 {
			t.Errorf("%d working directors, want %d; %d other nodes are eligible", working, count, eligible)
		}
	})
}

func TestAffectsChoice(t *testing.T) {
	before := newNode("a", corev1.ConditionTrue, time.Hour)
	for name, tc := range map[string]struct {
		change func(*corev1.Node)
		want   bool
	}{
		"a heartbeat": {change: func(n *corev1.Node) { n.Status.Conditions[0].LastHeartbeatTime = metav1.NewTime(now) }},
		"readiness":   {change: func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionFalse }, want: true},
		"a label":     {change: labeled, want: true},
		"cordoned":    {change: cordoned, want: true},
	} {
		after := before.DeepCopy()
		tc.change(after)
		if got := affectsChoice(event.UpdateEvent{ObjectOld: &before, ObjectNew: after}); got != tc.want {
			t.Errorf("%s: affectsChoice = %t", name, got)
		}
	}
}

func TestAllControlPlaneNodesBecomeDirectors(t *testing.T) {
	role := func(node *corev1.Node) { node.Labels[v1alpha1.LabelControlPlane] = "" }
	nodes := []corev1.Node{
		newNode("worker", corev1.ConditionTrue, time.Hour, chosen),
		newNode("ready", corev1.ConditionTrue, time.Minute, role, excluded),
		newNode("new", corev1.ConditionFalse, time.Hour, role, excluded, cordoned),
		newNode("refused", corev1.ConditionTrue, time.Hour, role, optedOut),
	}
	c := choose(1)
	c.controlPlane = true
	var got []string
	for range 4 {
		label, unlabel := c.next(nodes)
		got = append(got, nameOf(label)+"/"+nameOf(unlabel))
		if label != nil {
			chosen(label)
		} else if unlabel != nil {
			*unlabel = newNode(unlabel.Name, corev1.ConditionTrue, time.Hour)
		}
	}
	if want := []string{"ready/", "new/", "/worker", "/"}; !slices.Equal(got, want) {
		t.Errorf("labeled/unlabeled = %q, want %q", got, want)
	}
}
