package service

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
)

// wantDenied checks the deniedSources of each VirtualServer, which are separated by spaces.
func (s *fixture) wantDenied(want ...string) {
	s.t.Helper()
	s.settle("web")
	var got []string
	for _, vs := range s.servers() {
		var entries []string
		for _, entry := range vs.Spec.DeniedSources {
			entries = append(entries, string(entry))
		}
		got = append(got, strings.Join(entries, " "))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("deniedSources (-want +got):\n%s", diff)
	}
}

func TestDeniedSourcesAreCanonicalAndDividedByFamily(t *testing.T) {
	s := newFixture(t, "192.0.2.1", "2001:db8::1")
	s.create(web("web", preferDualStack, balanced(
		`deniedSources: [10.1.2.3/32, 2001:DB8:0:0::07, "::ffff:10.1.2.4", 10.1.2.4, 10.2.0.1 - 10.2.0.9, 2001:0db8:1::/64]`)))
	s.wantDenied("10.1.2.3/32 10.1.2.4 10.2.0.1-10.2.0.9", "2001:db8::7 2001:db8:1::/64")
	s.edit("web", balanced("deniedSources: [10.1.2.3]"))
	s.wantDenied("10.1.2.3", "")
	s.edit("web", balanced("deniedSources: []"))
	s.wantDenied("", "")
	s.wantWarning("")
}

func TestMistakeNeitherLiftsNorDelaysADenial(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.create(web("web", balanced("deniedSources: [10.0.0.1]\nschedular: rr")))
	s.wantDenied("10.0.0.1")
	s.wantWarning("deniedSources is in effect with 1 valid entries")
	for _, step := range []struct{ text, want string }{
		{"deniedSources: [10.0.0.2]", "10.0.0.2"},
		{"deniedSource: [10.0.0.3]", "10.0.0.2"},
		{"deniedSources: [10.0.0.300, 10.0.0.4]", "10.0.0.2 10.0.0.4"},
		{"deniedSources: [10.0.0.5", "10.0.0.2 10.0.0.4"},
		{"deniedSources: [10.0.0.5]", "10.0.0.5"},
		{"", ""},
	} {
		s.edit("web", balanced(step.text))
		s.wantDenied(step.want)
		s.restart()
		s.wantDenied(step.want)
	}
}

// Directors would reject the whole VirtualServer.
func TestDeniedSourcesRequireTheGuard(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec":{"guard":"Disabled"}}`)
	s.create(web("web", balanced("deniedSources: [10.0.0.1]")))
	s.wantDenied("")
	s.wantWarning("deniedSources requires the guard")
}

func TestDenialOfInternalClients(t *testing.T) {
	for name, tc := range map[string]struct {
		mode    forwarding.Mode
		change  func(*corev1.Service)
		want    corev1.LoadBalancerIPMode
		warning string
	}{
		"Auto":             {forwarding.Auto, withSelector, byDirectors, ""},
		"Local":            {forwarding.Directors, policyLocal, byDirectors, ""},
		"Auto with Local":  {forwarding.Auto, policyLocal, byDirectors, ""},
		"explicit clients": {forwarding.ClusterProxy, policyLocal, byKubeProxy, "because services.internalClients is ClusterProxy"},
		"explicit method": {
			forwarding.Auto, annotated(v1alpha1.AnnotationForwardingMethod, "ClusterProxy"), byKubeProxy, "because the forwarding method is ClusterProxy",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, service := newFixture(t, "192.0.2.1"), web("web", tc.change)
			method, _ := methodOf(service)
			s.controller.InternalClients = tc.mode
			s.create(append(directorsWith(v1alpha1.KubeProxyIPTables), service)...)
			s.wantMethod(method, byKubeProxy)
			s.edit("web", balanced("deniedSources: [10.0.0.1]"))
			s.wantMethod(method, tc.want)
			s.wantWarning(tc.warning)
			if conditions := s.service("web").Status.Conditions; !meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionBalancingApplied) {
				t.Errorf("the conditions are %+v", conditions)
			}
			s.edit("web", balanced("deniedSources: []"))
			s.wantMethod(method, byKubeProxy)
		})
	}
}

func TestEditsStayUntilTheirFieldsAreDeclared(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.create(web("web", balanced("scheduler: rr")))
	s.settle("web")
	s.patch(&s.servers()[0], `{"spec":{"quorum":{"minimumWeight":2},"passiveDetection":"Enabled","flowCache":"Enabled","deniedSources":["10.0.0.1"]}}`)
	for _, step := range []struct{ text, denied, want string }{
		{"scheduler: lc", "10.0.0.1", "2 Enabled Enabled"},
		{"mistake", "10.0.0.1", "2 Enabled Enabled"},
		{"{quorum: {minimumWeight: 3}, passiveDetection: Disabled, flowCache: Disabled, deniedSources: [10.0.0.2]}", "10.0.0.2", "3 Disabled Disabled"},
		{"quorum: {minimumWeight: 4}", "", "4  "},
	} {
		s.edit("web", balanced(step.text))
		s.wantDenied(step.denied)
		spec := s.servers()[0].Spec
		if got := spec.Quorum.MinimumWeight.String() + " " + string(spec.PassiveDetection) + " " + string(spec.FlowCache); got != step.want {
			t.Errorf("%s: got %q, want %q", step.text, got, step.want)
		}
	}
}

func TestMistakeAfterAnAnnotationWithOnlyComments(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.create(web("web", balanced("# scheduler: rr")))
	s.settle("web")
	s.edit("web", balanced("deniedSources: [10.0.0.1]\nschedular: rr"))
	s.wantDenied("10.0.0.1")
	s.wantWarning("a Service cannot declare the field")
}
