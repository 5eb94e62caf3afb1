package service

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	clusterProxy    = v1alpha1.ForwardingMethodClusterProxy
	leftByDefault   = "service proxy, which may hide client addresses, because services.forwardingMethod is ClusterProxy"
	keptByDirectors = "the directors forward connections although services.forwardingMethod is ClusterProxy, because "
)

func withSelector(s *corev1.Service) { s.Spec.Selector = map[string]string{"app": "web"} }

func TestDefaultMethod(t *testing.T) {
	restricted := func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8"} }
	sticky := func(s *corev1.Service) { s.Spec.SessionAffinity = corev1.ServiceAffinityClientIP }
	balanced := annotated(v1alpha1.AnnotationBalancing, "drain: {timeout: 1m}")
	for name, tc := range map[string]struct {
		service *corev1.Service
		method  v1alpha1.ForwardingMethod
		message string
	}{
		"plain":             {web("web"), clusterProxy, leftByDefault},
		"source ranges":     {web("web", restricted), clusterProxy, leftByDefault},
		"session affinity":  {web("web", sticky), clusterProxy, leftByDefault},
		"egress turned off": {web("web", withSelector, annotated(v1alpha1.AnnotationEgress, "false")), clusterProxy, leftByDefault},
		"annotated Node":    {web("web", annotated(v1alpha1.AnnotationForwardingMethod, "Node")), v1alpha1.ForwardingMethodNode, "directors announce"},
		"annotated ClusterProxy, with balancing": {
			web("web", balanced, annotated(v1alpha1.AnnotationForwardingMethod, "ClusterProxy")), clusterProxy, "an annotation of the Service requests it",
		},
		"Local":     {web("web", policyLocal), "", keptByDirectors + "the Service has externalTrafficPolicy Local"},
		"balancing": {web("web", balanced), "", keptByDirectors + "the Service has the annotation lvs-operator.io/balancing"},
		"egress": {
			web("web", withSelector, annotated(v1alpha1.AnnotationEgress, "true")), "", keptByDirectors + "the Service has the annotation lvs-operator.io/egress",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			s.controller.DefaultMethod = clusterProxy
			s.create(tc.service)
			mode := byDirectors
			if tc.method == clusterProxy {
				mode = byKubeProxy
			}
			s.wantMethod(tc.method, mode)
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
			s.wantMessage("web", tc.message)
		})
	}
}

func TestDefaultMethodFollowsEdits(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.controller.DefaultMethod = clusterProxy
	s.create(web("web"))
	s.wantMethod(clusterProxy, byKubeProxy)

	s.patch(&s.servers()[0], `{"spec":{"healthChecks":[{"type":"TCP"}]}}`)
	s.wantMethod("", byDirectors)
	s.wantMessage("web", keptByDirectors+"VirtualServer web-192-0-2-1 sets healthChecks")

	s.patch(&s.servers()[0], `{"spec":{"healthChecks":null}}`)
	s.wantMethod(clusterProxy, byKubeProxy)

	s.patch(s.service("web"), `{"metadata":{"annotations":{"lvs-operator.io/balancing":"scheduler: wlc"}}}`)
	s.wantMethod("", byDirectors)

	s.patch(s.service("web"), `{"metadata":{"annotations":{"lvs-operator.io/balancing":null}}}`)
	s.wantMethod(clusterProxy, byKubeProxy)
}

// The manager's own choices, which are port ranges and the scheduler of a BGP pool, must not keep the directors.
func TestSwitchingTheDefaultMethodKeepsAddresses(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	service := web("web", withSelector)
	for i := range int32(minRangeLength) {
		port := corev1.ServicePort{Port: 5000 + i}
		port.TargetPort.IntVal = port.Port
		service.Spec.Ports = append(service.Spec.Ports, port)
	}
	director := &v1alpha1.Director{Name: "capable"}
	director.Spec.DirectorPoolName = "default"
	director.Status.Capabilities = []v1alpha1.Capability{v1alpha1.CapabilityPortRanges}
	s.create(service, director)
	s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec":{"bgp":{}}}`)
	s.wantMethod("", byDirectors)
	if spec := s.servers()[0].Spec; len(spec.Ports) != 2 || spec.Scheduler != v1alpha1.SchedulerMaglevHashing {
		t.Fatalf("got %+v, want a port, a range and the scheduler mh", spec)
	}

	s.restart()
	s.controller.DefaultMethod = clusterProxy
	s.wantMethod(clusterProxy, byKubeProxy)
	if got, want := len(s.servers()[0].Spec.Ports), len(service.Spec.Ports); got != want {
		t.Errorf("got %d ports, want %d single ones", got, want)
	}

	s.restart()
	s.wantMethod("", byDirectors)
}
