package service

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
)

// The fake client validates nothing. apiserver_balancing_test.go has the cases that need the API server.

func balanced(text string) func(*corev1.Service) {
	return annotated(v1alpha1.AnnotationBalancing, text)
}

func TestUnchangedBalancingCausesNoWrite(t *testing.T) {
	for _, text := range []string{"scheduler: rr", "mistake"} {
		s := newFixture(t, "192.0.2.1")
		s.create(web("web", balanced(text)))
		s.settle("web")
		s.paused = true
		before := s.servers()[0].ResourceVersion + " " + s.service("web").ResourceVersion
		s.settle("web")
		if after := s.servers()[0].ResourceVersion + " " + s.service("web").ResourceVersion; after != before {
			t.Errorf("%s: the versions changed from %s to %s", text, before, after)
		}
	}
}

// kubectl describe shows events but not conditions, and events expire after an hour.
func TestBalancingWarningIsRepeated(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.create(web("web", balanced("mistake")))
	for range 3 {
		s.settle("web")
		if got := s.warnings(); strings.Count(got, v1alpha1.ReasonBalancingInvalid) != 1 {
			t.Fatalf("the warnings are %q, want one", got)
		}
		result, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: keyOf("web")})
		if err != nil || result.RequeueAfter == 0 || result.RequeueAfter >= time.Hour {
			t.Fatalf("got %+v and %v, want a retry within the hour", result, err)
		}
		s.now = s.now.Add(result.RequeueAfter)
	}
}

// An admission policy may forbid the record of last good settings.
func TestBalancingAppliesWithoutItsRecord(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.api = interceptor.NewClient(s.api, interceptor.Funcs{
		Patch: func(ctx context.Context, api client.WithWatch, object client.Object, patch client.Patch, options ...client.PatchOption) error {
			if data, _ := patch.Data(object); strings.Contains(string(data), v1alpha1.AnnotationLastGoodBalancing) {
				return apierrors.NewBadRequest("denied")
			}
			return api.Patch(ctx, object, patch, options...)
		},
	})
	s.restart()
	s.create(web("web", balanced("scheduler: rr")))
	s.settle("web")
	s.want("web", "192.0.2.1")
	if got := meta.FindStatusCondition(s.service("web").Status.Conditions, v1alpha1.ConditionBalancingApplied); !strings.Contains(got.Message, "denied") {
		t.Errorf("the condition is %+v, want the refusal in it", got)
	}
	s.edit("web", balanced("mistake"))
	s.restart()
	s.settle("web")
	if got := s.servers()[0].Spec.Scheduler; got != "rr" {
		t.Errorf("the scheduler is %s, want rr", got)
	}
}

// A move lasts for as long as no director announces the new address.
func TestFormerAddressFollowsTheService(t *testing.T) {
	s := newFixture(t, "192.0.2.1-192.0.2.2")
	s.create(web("web", balanced("healthChecks: [{type: TCP}]")))
	s.settle("web")
	s.paused = true
	s.edit("web", pinned("192.0.2.2"))
	s.settle("web")
	s.edit("web", func(service *corev1.Service) { service.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8"} })
	s.create(endpoints("198.51.100.9", false))
	s.settle("web")
	s.want("web", "192.0.2.1")
	servers := s.servers()
	if len(servers) != 2 || len(servers[0].Spec.HealthChecks) > 0 || len(servers[0].Spec.SourceRanges) == 0 {
		t.Errorf("the VirtualServers are %+v, want two, with source ranges and without checks", servers)
	}
	s.edit("web", onPorts(81))
	s.settle("web")
	if servers := s.servers(); len(servers) != 1 {
		t.Errorf("%d VirtualServers exist, although the former one has none of the Service's ports", len(servers))
	}
	s.paused = false
	s.settle("web")
	s.want("web", "192.0.2.2")
}

func TestCacheBoundsTheBalancing(t *testing.T) {
	long := strings.Repeat("#", 100_000)
	service := web("web", balanced(long), annotated(v1alpha1.AnnotationLastGoodBalancing, long))
	trimService(service)
	for name, value := range service.Annotations {
		if isStub(service) || len(value) != balancing.MaxBytes+1 {
			t.Errorf("the cache holds %d bytes of %s, want one more than the limit", len(value), name)
		}
	}
}
