package service

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestVirtualServerRecordsTheTrafficPolicy(t *testing.T) {
	s, service := newFixture(t, "192.0.2.1"), web("web")
	s.create(service)
	for _, policy := range []string{"Cluster", "Local", "Cluster"} {
		s.patch(service, `{"spec": {"externalTrafficPolicy": "`+policy+`"}}`)
		s.settle("web")
		vs := s.servers()[0]
		trimServer(&vs)
		if got := vs.Annotations[v1alpha1.AnnotationTrafficPolicy]; got != policy {
			t.Errorf("the cached VirtualServer has the policy %q, want %s", got, policy)
		}
	}
}
