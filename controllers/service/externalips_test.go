package service

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func external(addrs ...string) func(*corev1.Service) {
	return func(s *corev1.Service) { s.Spec.ExternalIPs = addrs }
}

func clusterIP(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }

// wantWarning checks that the new warnings are exactly one that contains part, or none if part is empty.
func (s *fixture) wantWarning(part string) {
	s.t.Helper()
	got := s.warnings()
	if strings.Count(got, "\n") != min(1, len(part)) || !strings.Contains(got, part) {
		s.t.Errorf("got the warnings %q, want %q", got, part)
	}
}

func TestExternalIPIsRequested(t *testing.T) {
	type changes = []func(*corev1.Service)
	const asked = "192.0.2.5"
	for name, tc := range map[string]struct {
		changes       changes
		want, warning string
	}{
		"free":                   {changes{external(asked)}, asked, ""},
		"in an OnRequest range":  {changes{external("192.0.2.20")}, "192.0.2.20", ""},
		"after a public address": {changes{external("203.0.113.1", asked)}, asked, "203.0.113.1 from spec.externalIPs"},
		"outside the ranges":     {changes{external("203.0.113.1")}, "192.0.2.2", "no DirectorPool offers 203.0.113.1"},
		"of another namespace":   {changes{external("192.0.2.30")}, "192.0.2.2", "no DirectorPool offers 192.0.2.30"},
		"in use":                 {changes{external("192.0.2.1")}, "192.0.2.2", "192.0.2.1 is used by shop/first"},
		"on other ports":         {changes{external("192.0.2.1"), onPorts(443)}, "192.0.2.1", ""},
		"of another family":      {changes{external("2001:db8::5")}, "192.0.2.2", "spec.ipFamilies"},
		"an annotation":          {changes{external(asked), pinned("192.0.2.7")}, "192.0.2.7", "requests another"},
		"a range":                {changes{external(asked), annotated(v1alpha1.AnnotationRange, "static")}, "192.0.2.20", "requests another"},
		"restored":               {changes{external(asked), annotated(v1alpha1.AnnotationAssignedAddresses, "192.0.2.7")}, "192.0.2.7", "keeps it"},
		"migrated":               {changes{external(asked), migrated("192.0.2.7")}, "192.0.2.7", "keeps it"},
		"checks":                 {changes{external(asked), balanced("healthChecks: [{type: TCP}]")}, asked, "kube-proxy handles"},
		"source ranges":          {changes{external(asked), manyRanges(1)}, asked, "kube-proxy handles"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			private := onRequest("private", "192.0.2.30")
			private.NamespaceSelector.MatchLabels = map[string]string{"team": "other"}
			s.setAllow(automatic("office", "192.0.2.1-192.0.2.9"), onRequest("static", "192.0.2.20"), private)
			s.create(web("first"))
			s.settle("first")
			s.create(web("gateway", tc.changes...))
			s.settle("gateway")
			s.want("first", "192.0.2.1")
			s.want("gateway", tc.want)
			s.wantCondition("gateway", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
			s.wantWarning(tc.warning)
		})
	}
}

func TestExternalIPsOfBothFamilies(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24", "2001:db8::/64")
	s.create(web("gateway", preferDualStack, external("2001:db8::5", "192.0.2.5")))
	s.settle("gateway")
	s.want("gateway", "192.0.2.5", "2001:db8::5")
	s.wantWarning("")
}

func TestExternalIPMovesNoService(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("gateway"))
	s.settle("gateway")
	s.edit("gateway", external("192.0.2.5"))
	s.restart()
	s.settle("gateway")
	s.want("gateway", "192.0.2.1")
	s.wantWarning("keeps it")

	// The external IP takes precedence over the address that is reserved for the deleted Service.
	s.remove("gateway")
	s.create(web("gateway", external("192.0.2.5"), func(s *corev1.Service) { s.UID = "another" }))
	s.settle("gateway")
	s.want("gateway", "192.0.2.5")
	s.edit("gateway", external())
	s.settle("gateway")
	s.want("gateway", "192.0.2.5")
}

func TestExternalIPYields(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("gateway", external("192.0.2.5")), web("pinned", pinned("192.0.2.5")))
	s.settle("pinned", "gateway")
	s.want("pinned", "192.0.2.5")
	s.want("gateway", "192.0.2.1")
	s.wantWarning("is used by")

	s.paused = true
	s.create(web("occupied", external("192.0.2.6")))
	s.settle("occupied")
	s.wantHeld("occupied", "192.0.2.6")
	s.occupy("192.0.2.6")
	s.settle("occupied")
	s.paused = false
	s.settle("occupied")
	s.want("occupied", "192.0.2.2")
	s.wantWarning("strictARP")
}

func TestExternalIPsAreAssignedLast(t *testing.T) {
	s := newFixture(t)
	s.setAllow(automatic("office", "192.0.2.1-192.0.2.3"), automatic("more", "192.0.2.4"))
	s.create(
		web("inside", clusterIP, external("203.0.113.1", "192.0.2.1", "192.0.2.3")),
		web("theirs", external("192.0.2.2"), func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("example.com/other") }),
	)
	for i, want := range []string{"192.0.2.3", "192.0.2.4", "192.0.2.1", "192.0.2.2"} {
		name := fmt.Sprint("web-", i)
		s.create(web(name))
		s.settle(name)
		s.want(name, want)
	}
}

func TestOnlyChangedExternalIPsCauseAPlan(t *testing.T) {
	s := newFixture(t)
	plain, listing := web("inside", clusterIP), web("inside", clusterIP, external("192.0.2.1"))
	for name, tc := range map[string]struct {
		before, after *corev1.Service
		want          bool
	}{
		"created without": {nil, plain, false}, "unchanged": {listing, listing, false},
		"added": {plain, listing, true}, "deleted": {listing, nil, true},
	} {
		s.controller.planner.outdated.Store(false)
		s.controller.serviceChanged(tc.before, tc.after)
		if got := s.controller.planner.outdated.Load(); got != tc.want {
			t.Errorf("%s: the plan is outdated: %t, want %t", name, got, tc.want)
		}
	}
}

func TestCacheBoundsExternalIPs(t *testing.T) {
	many := external(strings.Fields(strings.Repeat("192.0.2.1 ", 10000))...)
	for _, service := range []*corev1.Service{web("balanced", many), web("inside", many, clusterIP), web("oversized", many, manyPorts(1025))} {
		trimService(service)
		if kept := service.Spec.ExternalIPs; len(kept) != 16 || cap(kept) > 32 {
			t.Errorf("the cache keeps %d external IPs of %s, with room for %d", len(kept), service.Name, cap(kept))
		}
	}
}
