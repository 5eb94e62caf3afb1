//go:build envtest

package directornodes

import (
	"fmt"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// wantExcludedStandby follows an excluded node beside lb-1, until lb-2 is uncordoned. It restores the nodes afterwards.
func wantExcludedStandby(t *testing.T, rights *rest.Config, s *apiserver.Server, networks map[string][]netip.Prefix) {
	t.Helper()
	manager, err := client.New(rights, client.Options{Scheme: s.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	networks = maps.Clone(networks)
	networks["cp"] = networks["lb-1"]
	c := &Controller{
		Client: manager, Labels: map[string]string{label: "true"}, Count: 3, Now: time.Now, Events: &events.FakeRecorder{},
		Networks: func() map[string][]netip.Prefix { return networks },
	}
	createNode(t, s, "cp", func(node *corev1.Node) { node.Labels[corev1.LabelNodeExcludeBalancers] = "" })
	patchNode(t, s, "lb-2", `{"spec": {"unschedulable": true}}`)
	wantChosen(t, c, "by default", map[string]string{"lb-1": chosenRegular})

	c.ExcludedStandby = true
	wantChosen(t, c, "with the value", map[string]string{"lb-1": chosenRegular, "cp": chosenStandby})

	patchNode(t, s, "lb-2", `{"spec": {"unschedulable": false}}`)
	wantChosen(t, c, "beside two workers", map[string]string{"lb-1": chosenRegular, "lb-2": chosenRegular})

	for _, name := range []string{"lb-1", "lb-2"} {
		patchNode(t, s, name, fmt.Sprintf(`{"metadata": {"labels": {%q: null}, "annotations": {%q: null}}}`, label, v1alpha1.AnnotationChosenDirector))
	}
	if err := s.Client.Delete(t.Context(), &corev1.Node{Name: "cp"}); err != nil {
		t.Fatal(err)
	}
}

func patchNode(t *testing.T, s *apiserver.Server, name, patch string) {
	t.Helper()
	node := &corev1.Node{Name: name}
	if err := s.Client.Patch(t.Context(), node, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		t.Fatal(err)
	}
}

// wantChosen lets the controller settle, and compares the annotations of the labeled nodes.
func wantChosen(t *testing.T, c *Controller, when string, want map[string]string) {
	t.Helper()
	// Each reconcile changes at most one of the four nodes.
	for range 4 {
		if _, err := c.Reconcile(t.Context(), reconcile.Request{}); err != nil {
			t.Fatal(err)
		}
	}
	var nodes corev1.NodeList
	if err := c.Client.List(t.Context(), &nodes, client.HasLabels{label}); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for i := range nodes.Items {
		got[nodes.Items[i].Name] = nodes.Items[i].Annotations[v1alpha1.AnnotationChosenDirector]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s, the directors differ (-want +got):\n%s", when, diff)
	}
}
