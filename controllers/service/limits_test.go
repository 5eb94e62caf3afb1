package service

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// manyPorts gives a Service port 80 and n-1 ports that sort before it as text.
func manyPorts(n int) func(*corev1.Service) {
	ports := []int32{80}
	for i := range n - 1 {
		ports = append(ports, int32(30000+i))
	}
	return onPorts(ports...)
}

func manyRanges(n int) func(*corev1.Service) {
	return func(s *corev1.Service) {
		s.Spec.LoadBalancerSourceRanges = nil
		for i := range n {
			s.Spec.LoadBalancerSourceRanges = append(s.Spec.LoadBalancerSourceRanges, fmt.Sprintf("10.%d.0.0/24", i))
		}
	}
}

func TestPortLimit(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("most", manyPorts(1024), manyRanges(16)), web("more", manyPorts(1025)))
	s.settle("most", "more")
	s.wantCondition("most", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	s.wantCondition("more", metav1.ConditionFalse, reasonTooLong)
	if most, more := len(s.ports("most")), len(s.ports("more")); most != 1024 || more != 0 {
		t.Errorf("%d and %d ports are forwarded, want 1024 and 0", most, more)
	}
}

func TestOversizedServiceKeepsAddressAndPorts(t *testing.T) {
	for name, change := range map[string]func(*corev1.Service){
		"ports":              manyPorts(1025),
		"ranges times ports": func(s *corev1.Service) { manyPorts(1024)(s); manyRanges(64)(s) },
		"annotations":        annotated(v1alpha1.AnnotationAddresses, strings.Repeat("192.0.2.9,", 12000)),
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			s.create(web("web", manyRanges(1)))
			s.settle("web")
			s.edit("web", change)
			s.settle("web")
			s.want("web", "192.0.2.1")
			s.wantCondition("web", metav1.ConditionFalse, reasonTooLong)
			if got := s.ports("web"); !slices.Equal(got, []int32{80}) {
				t.Errorf("%d ports are forwarded, want only port 80", len(got))
			}
			if got, want := len(s.clients("web")), len(s.service("web").Spec.LoadBalancerSourceRanges); got != want {
				t.Errorf("the VirtualServer has %d source ranges, want %d", got, want)
			}
		})
	}
}

func TestBadAnnotationCausesOneShortWarning(t *testing.T) {
	for _, text := range []string{strings.Repeat("x,", 500), strings.Repeat("x", 20000)} {
		s := newFixture(t, "192.0.2.0/24")
		s.create(web("web", pinned(text)))
		s.settle("web")
		if got := s.warnings(); strings.Count(got, "\n") != 1 || len(got) > 1024 {
			t.Errorf("got %d warnings of %d bytes in all", strings.Count(got, "\n"), len(got))
		}
	}
}
