package directornodes

import (
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

type labelSet = map[string]string

func TestOtherKeysOfTheSelectorAreRequiredAndNeverWritten(t *testing.T) {
	const own, controlPlane = "lvs-operator.io/director", "node-role.kubernetes.io/control-plane"
	for name, tc := range map[string]struct {
		selector labelSet
		// before and after are the labels of each node, without the operating system.
		before, after map[string]labelSet
		chosen        string
		warns         bool
	}{
		"control plane only": {
			selector: labelSet{own: "true", controlPlane: ""},
			before:   map[string]labelSet{"cp": {controlPlane: ""}, "worker": {}},
			after:    map[string]labelSet{"cp": {controlPlane: "", own: "true"}, "worker": {}},
		},
		"a key that every node has": {
			selector: labelSet{own: "true", corev1.LabelOSStable: "linux"},
			before:   map[string]labelSet{"a": {}},
			after:    map[string]labelSet{"a": {own: "true"}},
		},
		"no node matches": {
			selector: labelSet{own: "true", "zone": "a"},
			before:   map[string]labelSet{"a": {}, "b": {"zone": "b"}},
			after:    map[string]labelSet{"a": {}, "b": {"zone": "b"}},
			warns:    true,
		},
		"a chosen node no longer matches": {
			selector: labelSet{own: "true", "zone": "a"}, chosen: "b",
			before: map[string]labelSet{"a": {"zone": "a"}, "b": {own: "true", "zone": "b"}},
			after:  map[string]labelSet{"a": {own: "true", "zone": "a"}, "b": {"zone": "b"}},
		},
		"a release keeps the required label": {
			selector: labelSet{own: "true", controlPlane: ""}, chosen: "cp",
			before: map[string]labelSet{"cp": {controlPlane: "", own: "false"}},
			after:  map[string]labelSet{"cp": {controlPlane: "", own: "false"}},
			warns:  true,
		},
		"a single label replaces the default": {
			selector: labelSet{"example.com/lb": "yes"},
			before:   map[string]labelSet{"a": {}},
			after:    map[string]labelSet{"a": {"example.com/lb": "yes"}},
		},
		"a single label of Kubernetes": {
			selector: labelSet{controlPlane: ""},
			before:   map[string]labelSet{"worker": {}},
			after:    map[string]labelSet{"worker": {}},
			warns:    true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			api := fakeCluster(t, tc.before, tc.chosen)
			recorder := events.NewFakeRecorder(100)
			clock := now
			c := &Controller{
				Client: api, Labels: tc.selector, Count: 3, Events: recorder,
				Networks: func() map[string][]netip.Prefix { return nil },
				Now:      func() time.Time { return clock },
			}
			for range 6 {
				if _, err := c.Reconcile(t.Context(), reconcile.Request{}); err != nil {
					t.Fatal(err)
				}
				clock = clock.Add(time.Minute)
			}
			var nodes corev1.NodeList
			if err := api.List(t.Context(), &nodes); err != nil {
				t.Fatal(err)
			}
			got := map[string]labelSet{}
			for _, node := range nodes.Items {
				delete(node.Labels, corev1.LabelOSStable)
				got[node.Name] = node.Labels
			}
			if diff := cmp.Diff(tc.after, got); diff != "" {
				t.Errorf("labels (-want +got):\n%s", diff)
			}
			close(recorder.Events)
			warned := false
			for event := range recorder.Events {
				warned = warned || strings.HasPrefix(event, "Warning NoDirectorNode")
			}
			if warned != tc.warns {
				t.Errorf("warning that no node is a director: %t, want %t", warned, tc.warns)
			}
		})
	}
}

// fakeCluster has a DirectorPool and Ready nodes with the given labels.
func fakeCluster(t *testing.T, nodes map[string]labelSet, chosen string) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, v1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	builder := fake.NewClientBuilder().WithScheme(scheme).WithObjects(&v1alpha1.DirectorPool{Name: "default"})
	for name, labels := range nodes {
		node := newNode(name, corev1.ConditionTrue, time.Hour)
		maps.Copy(node.Labels, labels)
		if name == chosen {
			node.Annotations[v1alpha1.AnnotationChosenDirector] = "true"
		}
		builder.WithObjects(&node)
	}
	return builder.Build()
}
