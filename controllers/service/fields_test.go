package service

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestEveryAnnotationOfTheAPIIsKnown(t *testing.T) {
	ofOtherKinds := []string{
		v1alpha1.AnnotationStandby, v1alpha1.AnnotationChosenDirector, v1alpha1.AnnotationWeight, v1alpha1.AnnotationState,
		v1alpha1.AnnotationDrainedServers, v1alpha1.AnnotationDeclaredFields, v1alpha1.AnnotationTrafficPolicy,
		v1alpha1.AnnotationRemoval, v1alpha1.AnnotationAllowUninstall, v1alpha1.AnnotationUninstallHook,
	}
	for _, name := range fields.Constants(t, "../../api/v1alpha1", `Annotation\w+`) {
		if isUnknown(name) && !slices.Contains(ofOtherKinds, name) {
			t.Errorf("%s is unknown: if it belongs on Services, add it to ownSettings in controllers/service/annotations.go. "+
				"Otherwise list it in this test, and keep it in the caches, which drop unlisted annotations: "+
				"controllers/snapshot/slim.go, controllers/agent/cache.go and controllers/service/cache.go", name)
		}
	}
}

func TestEveryAnnotationReachesItsVirtualServer(t *testing.T) {
	examples := map[string]struct {
		value string
		// elsewhere means that desiredServer does not read it, or that the choice of kube-proxy has its own rule for it.
		elsewhere bool
		// worksWithKubeProxy means that the setting also holds for connections that are left to kube-proxy.
		worksWithKubeProxy bool
	}{
		v1alpha1.AnnotationAddresses:        {value: "192.0.2.1", elsewhere: true},
		v1alpha1.AnnotationRange:            {value: "office", elsewhere: true},
		v1alpha1.AnnotationShare:            {value: "key", elsewhere: true},
		v1alpha1.AnnotationBalancing:        {value: "scheduler: lc", elsewhere: true},
		v1alpha1.AnnotationForwardingMethod: {value: "DR", elsewhere: true},
		v1alpha1.AnnotationEgress:           {value: "true"},
	}
	serverOf := func(annotations map[string]string) *v1alpha1.VirtualServer {
		service := &corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "web"}, SessionAffinity: corev1.ServiceAffinityClientIP}}
		service.Annotations = annotations
		return (&serviceView{service: service}).desiredServer(netip.MustParseAddr("192.0.2.1"), "default", nil, nil)
	}
	for _, name := range ownSettings {
		example, found := examples[name]
		if !found {
			t.Errorf("add an example of %s to this test, which then checks the places that must know it", name)
			continue
		}
		plain, annotated := serverOf(nil), serverOf(map[string]string{name: example.value})
		for _, edit := range [][2]*v1alpha1.VirtualServer{{plain.DeepCopy(), annotated}, {annotated.DeepCopy(), plain}} {
			update(edit[0], edit[1])
			if diff := cmp.Diff(edit[1].Spec, edit[0].Spec); diff != "" {
				t.Errorf("an edit of %s is lost: copy its field in update in controllers/service/virtualserver.go (-want +got):\n%s", name, diff)
			}
		}
		switch {
		case example.elsewhere:
		case cmp.Equal(plain.Spec, annotated.Spec):
			t.Errorf("%s has no effect: read it in desiredServer in controllers/service/virtualserver.go", name)
		case !example.worksWithKubeProxy && forwarding.DirectorSetting(&annotated.Spec) == "":
			t.Errorf("a Service with %s may be left to kube-proxy: add its setting to DirectorSetting in "+
				"controllers/service/forwarding/stored.go, or set worksWithKubeProxy", name)
		}
	}
}
