package service

import (
	"context"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
)

const primaryCheck = "healthChecks: [{type: HTTP, port: 8008, http: {path: /primary}}]"

// creations records spec.internalClients of the VirtualServers that are created with declared settings.
type creations struct {
	client.Client
	internalClients []string
}

func (c *creations) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	if vs, ok := object.(*unstructured.Unstructured); ok {
		value, _, _ := unstructured.NestedString(vs.Object, "spec", "internalClients")
		c.internalClients = append(c.internalClients, value)
	}
	return c.Client.Create(ctx, object, options...)
}

func TestChecksTakePrecedenceOverLocal(t *testing.T) {
	for mode, want := range map[forwarding.Mode]corev1.LoadBalancerIPMode{
		forwarding.Directors: byDirectors, forwarding.Auto: byDirectors, forwarding.ClusterProxy: byKubeProxy,
	} {
		t.Run(string(mode), func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			created := &creations{Client: s.controller.Client}
			s.controller.Client, s.controller.InternalClients = created, mode
			s.controller.initState()
			s.create(append(directorsWith(v1alpha1.KubeProxyIPTables), web("web", policyLocal, annotated(v1alpha1.AnnotationBalancing, primaryCheck)))...)
			s.wantMethod("", want)
			startsWithProxy := slices.Contains(created.internalClients, string(v1alpha1.InternalClientsClusterProxy))
			if len(created.internalClients) == 0 || startsWithProxy != (want == byKubeProxy) {
				t.Errorf("the VirtualServer was created with internalClients %q", created.internalClients)
			}
			s.patch(web("web"), `{"metadata":{"annotations":{"lvs-operator.io/balancing":"scheduler: lc"}}}`)
			s.wantMethod("", byKubeProxy)
			s.patch(&s.servers()[0], `{"spec":{"healthChecks":[{"type":"TCP"}]}}`)
			s.wantMethod("", want)
		})
	}
}

func TestLocalWithoutChecksStaysWithKubeProxy(t *testing.T) {
	newAutoFixture(t, web("web", policyLocal, annotated(v1alpha1.AnnotationBalancing, "scheduler: lc"))).wantMethod("", byKubeProxy)
}

func newBGPFixture(t *testing.T, changes ...func(*corev1.Service)) *fixture {
	s := newFixture(t, "192.0.2.0/24")
	s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec":{"bgp":{}}}`)
	s.create(web("web", changes...))
	s.settle("web")
	return s
}

func TestCheckedDirectRoutingIsNotSpread(t *testing.T) {
	for name, tc := range map[string]struct {
		method, balancing string
		protocol          corev1.Protocol
		want              v1alpha1.Scheduler
	}{
		"checks":          {"DR", primaryCheck, corev1.ProtocolTCP, "wrr"},
		"no checks":       {"DR", "drain: {timeout: 1m}", corev1.ProtocolTCP, "mh"},
		"Quiesce":         {"DR", primaryCheck + "\nonFailure: Quiesce", corev1.ProtocolTCP, "mh"},
		"only UDP":        {"DR", primaryCheck, corev1.ProtocolUDP, "mh"},
		"the method Node": {"Node", primaryCheck, corev1.ProtocolTCP, "mh"},
	} {
		s := newBGPFixture(t, annotated(v1alpha1.AnnotationForwardingMethod, tc.method), annotated(v1alpha1.AnnotationBalancing, tc.balancing),
			func(service *corev1.Service) {
				service.Spec.Ports = []corev1.ServicePort{{Port: 80, Protocol: tc.protocol}}
			})
		if got := s.servers()[0].Spec.Scheduler; got != tc.want {
			t.Errorf("%s: the scheduler is %s, want %s", name, got, tc.want)
		}
	}
}

func TestSchedulerOfCheckedServiceFollowsItsPods(t *testing.T) {
	s := newBGPFixture(t, annotated(v1alpha1.AnnotationBalancing, primaryCheck))
	for i, step := range []struct {
		methods string
		want    v1alpha1.Scheduler
	}{{"", "mh"}, {"Node", "mh"}, {"DR Node", "wrr"}, {"", "wrr"}, {"DR", "wrr"}, {"Node", "mh"}} {
		vs := &s.servers()[0]
		vs.Status.ForwardingMethods = strings.Fields(step.methods)
		if err := s.api.Status().Update(t.Context(), vs); err != nil {
			t.Fatal(err)
		}
		s.settle("web")
		if got := s.servers()[0].Spec.Scheduler; got != step.want {
			t.Errorf("step %d: the scheduler is %s, want %s", i, got, step.want)
		}
	}
}
