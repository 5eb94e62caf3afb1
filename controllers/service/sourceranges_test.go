package service

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestSourceRangesReachVirtualServer(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	for name, tc := range map[string]struct {
		ranges, want []string
		annotation   string
	}{
		"all-clients":           {ranges: []string{"10.0.0.0/8", "0.0.0.0/0"}},
		"two-networks":          {ranges: []string{"192.168.0.0/16", " 10.1.2.3/8 ", "10.0.0.0/8"}, want: []string{"10.0.0.0/8", "192.168.0.0/16"}},
		"of-the-other-family":   {ranges: []string{"2001:db8::/32"}},
		"by-the-old-annotation": {annotation: "10.0.0.0/8, 2001:db8::/32", want: []string{"10.0.0.0/8"}},
	} {
		t.Run(name, func(t *testing.T) {
			service := web(name, func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = tc.ranges })
			service.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey] = tc.annotation
			s.create(service)
			s.settle(name)
			if got := s.clients(name); !slices.Equal(got, tc.want) {
				t.Errorf("clients %v, want %v", got, tc.want)
			}
			changed := s.service(name)
			changed.Spec.LoadBalancerSourceRanges = []string{"172.16.0.0/12"}
			if err := s.api.Update(t.Context(), changed); err != nil {
				t.Fatal(err)
			}
			s.settle(name)
			if got := s.clients(name); !slices.Equal(got, []string{"172.16.0.0/12"}) {
				t.Errorf("clients %v after the change", got)
			}
		})
	}
}

// clients returns the source ranges of a Service's VirtualServer.
func (s *fixture) clients(name string) []string {
	s.t.Helper()
	servers := slices.DeleteFunc(s.servers(), func(vs v1alpha1.VirtualServer) bool { return vs.Labels[v1alpha1.LabelService] != name })
	if len(servers) != 1 {
		s.t.Fatalf("%s has %d VirtualServers", name, len(servers))
	}
	var ranges []string
	for _, clients := range servers[0].Spec.SourceRanges {
		ranges = append(ranges, string(clients))
	}
	return ranges
}

// Such a Service must be closed to all clients, not open to all.
func TestInvalidSourceRangesFailClosed(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	many := make([]string, maxRanges+1)
	for i := range many {
		many[i] = fmt.Sprintf("10.%d.%d.0/24", i/256, i%256)
	}
	s.create(
		web("unreadable", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8", "the office"} }),
		web("too-many", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = many }),
	)
	s.settle("unreadable", "too-many")
	s.wantCondition("unreadable", metav1.ConditionFalse, reasonSourceRanges)
	s.wantCondition("too-many", metav1.ConditionFalse, reasonTooLong)
	if servers := s.servers(); len(servers) != 0 {
		t.Errorf("there are VirtualServers: %+v", servers)
	}
}
