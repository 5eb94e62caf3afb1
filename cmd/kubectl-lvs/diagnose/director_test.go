package diagnose

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestPoolWithoutDirectors(t *testing.T) {
	noDirectors := func(s *site) { s.state.Directors = nil }
	noPods := func(s *site) { s.state.Pods = nil }
	podsStart := func(s *site) {
		for i := range s.state.Pods {
			s.state.Pods[i].Status.Phase = corev1.PodPending
		}
	}
	inOtherPool := func(s *site) { s.vs.Spec.DirectorPoolName = "edge" }
	wantResults(t, []siteCase{
		{name: "the pods are starting", changes: []change{noDirectors, podsStart}, wantCause: "NoDirector", wantText: "kubectl lvs check"},
		{name: "no pod exists", changes: []change{noDirectors, noPods}, wantCause: "NoDirector", wantText: "kubectl label node"},
		{name: "all pods have joined another pool", changes: []change{inOtherPool}, wantCause: "NoDirector", wantText: "kubectl label node"},
	})
}
