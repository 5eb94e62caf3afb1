package preflight

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestNodeThatHoldsUpARollout(t *testing.T) {
	// terminatingOn adds a pod on a node that no DaemonSet selects, so all desired pods stay ready.
	terminatingOn := func(status corev1.ConditionStatus, component string) func(*Facts) {
		return func(f *Facts) {
			node := corev1.Node{Name: "c"}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status}}
			f.Nodes.Value.Items = append(f.Nodes.Value.Items, node)
			f.Components.Pods.Value.Items = append(f.Components.Pods.Value.Items, corev1.Pod{
				Labels: map[string]string{componentLabel: component}, DeletionTimestamp: new(ago(1)),
				Spec: corev1.PodSpec{NodeName: "c"},
			})
		}
	}
	loseB := func(f *Facts) { f.Nodes.Value.Items[1].Status.Conditions[0].Status = corev1.ConditionFalse }
	const directors, agents = " hold up every rollout of the directors", " hold up every rollout of the agents"
	for name, tc := range map[string]struct {
		change func(*Facts)
		want   []string
	}{
		"all nodes are Ready":       {func(*Facts) {}, nil},
		"a selected node":           {loseB, []string{"(b)" + directors, "(b)" + agents}},
		"a replaced director":       {terminatingOn(corev1.ConditionUnknown, "director"), []string{"(c)" + directors}},
		"a terminating agent":       {terminatingOn(corev1.ConditionUnknown, "realserver"), []string{"(c)" + agents}},
		"an ordinary rollout":       {terminatingOn(corev1.ConditionTrue, "director"), nil},
		"a Deployment's pod":        {terminatingOn(corev1.ConditionUnknown, "manager"), nil},
		"the Node has been deleted": {func(f *Facts) { f.Nodes.Value.Items = f.Nodes.Value.Items[:1] }, nil},
		"directors are updated by hand": {func(f *Facts) {
			loseB(f)
			f.Components.DaemonSets.Items[0].Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType
		}, []string{"(b)" + agents}},
	} {
		f := healthyInstallation()
		tc.change(f)
		got := resultsNamed(f, "rollout")
		if len(got) != len(tc.want) {
			t.Errorf("%s: got %v, want %q", name, got, tc.want)
			continue
		}
		for i, r := range got {
			if r.Status != Warning || !strings.Contains(r.Message, tc.want[i]) || !strings.Contains(r.Message, "kubectl delete node") {
				t.Errorf("%s: got %v, want a warning with %q and the remedy", name, r, tc.want[i])
			}
		}
	}
}

func resultsNamed(f *Facts, name string) (found []Result) {
	for _, r := range Evaluate(f, nil) {
		if r.Name == name {
			found = append(found, r)
		}
	}
	return found
}
