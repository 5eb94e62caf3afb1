package agent

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/multus"
)

func TestSecondInterfaceIsMasqueradedOnceItIsAnnotated(t *testing.T) {
	onLAN := []netstate.Bypass{{Pod: netip.MustParseAddr("10.1.0.1"), Clients: netip.MustParsePrefix("192.0.2.0/24")}}
	for policy, want := range map[string][]netstate.Bypass{"": onLAN, "Cluster": onLAN, "Local": nil} {
		web, vs := pod("web-1", "web"), selectorServer("web", "web", "192.0.2.1")
		vs.Annotations = map[string]string{v1alpha1.AnnotationTrafficPolicy: policy}
		f, hop := routedFixtureWith(t, slimVirtualServer(vs), web)
		f.addresses = []netip.Prefix{netip.MustParsePrefix("192.0.2.31/24")}
		bypasses := func() (all []netstate.Bypass) {
			f.reconcileAfter(time.Second)
			for _, backends := range hop.last.Services {
				all = append(all, backends.Bypasses...)
			}
			return all
		}
		if got := bypasses(); len(got) > 0 || hop.pods() != 1 {
			t.Fatalf("without the annotation, got %v for %d pods, want nothing for one", got, hop.pods())
		}

		annotated := web.DeepCopy()
		annotated.Annotations = map[string]string{multus.Annotation: `[{"ips": ["10.1.0.1"], "default": true}, {"ips": ["192.0.2.77"]}]`}
		update := event.UpdateEvent{ObjectOld: slimPod(web), ObjectNew: slimPod(annotated)}
		if !changed(func(pod *corev1.Pod) any { return versionless(pod.DeepCopy()) }).Update(update) {
			t.Error("the annotation triggers no reconcile")
		}
		annotated.Annotations = update.ObjectNew.GetAnnotations()
		if err := f.api.Patch(t.Context(), annotated, client.MergeFrom(web)); err != nil {
			t.Fatal(err)
		}
		if got := bypasses(); !slices.Equal(got, want) {
			t.Errorf("with the policy %q, got %v, want %v", policy, got, want)
		}
	}
}
