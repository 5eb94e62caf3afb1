package service

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// beforeWrites makes the controller call a function before each creation and each patch. New objects get their creation time.
func (s *fixture) beforeWrites(call func(object client.Object, subresource string)) {
	s.controller.Client = interceptor.NewClient(s.api, interceptor.Funcs{
		Create: func(ctx context.Context, api client.WithWatch, object client.Object, options ...client.CreateOption) error {
			call(object, "")
			object.SetCreationTimestamp(metav1.NewTime(s.now))
			return api.Create(ctx, object, options...)
		},
		Patch: func(ctx context.Context, api client.WithWatch, object client.Object, patch client.Patch, options ...client.PatchOption) error {
			call(object, "")
			return api.Patch(ctx, object, patch, options...)
		},
		SubResourcePatch: func(
			ctx context.Context, api client.Client, name string, object client.Object, patch client.Patch, options ...client.SubResourcePatchOption,
		) error {
			call(object, name)
			return api.SubResource(name).Patch(ctx, object, patch, options...)
		},
	})
	s.controller.initState()
}

func TestNewServiceTakesOneStatusWrite(t *testing.T) {
	s := newFixture(t, "192.0.2.10")
	writes := 0
	s.beforeWrites(func(_ client.Object, subresource string) {
		if subresource == "status" {
			writes++
		}
	})
	s.create(web("web"))
	s.settle("web")
	s.want("web", "192.0.2.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	if writes != 1 {
		t.Errorf("the status was written %d times, want once", writes)
	}
}

func TestLateAnnouncementIsReported(t *testing.T) {
	s := newFixture(t, "192.0.2.10")
	s.paused = true
	s.beforeWrites(func(client.Object, string) {})
	s.create(web("web"))
	result, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: keyOf("web")})
	if err != nil || result.RequeueAfter <= 0 || result.RequeueAfter > 5*time.Second {
		t.Fatalf("Reconcile() = %+v, %v, want another call within 5s", result, err)
	}
	s.now = s.now.Add(result.RequeueAfter)
	s.settle("web")
	s.want("web")
	s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
}

// Each address that another host has is replaced before its announcement is due.
func TestServiceThatSkipsAnAddressIsReported(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.11")
	s.paused = true
	s.beforeWrites(func(client.Object, string) {})
	s.create(web("web"))
	s.settle("web")
	s.now = s.now.Add(3 * time.Second)
	s.controller.occupiedChanged(nil, &v1alpha1.Director{Status: v1alpha1.DirectorStatus{OccupiedAddresses: []string{"192.0.2.10"}}})
	s.settle("web")
	s.now = s.now.Add(3 * time.Second)
	s.settle("web")
	s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
}

// Package servicestatus passes the directors' reason on only to a Service that has the condition.
func TestRejectedServerIsReportedAtOnce(t *testing.T) {
	s := newFixture(t, "192.0.2.10")
	s.paused = true
	s.beforeWrites(func(client.Object, string) {})
	s.create(web("web"))
	s.settle("web")
	vs := &s.servers()[0]
	vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonInvalid}}
	if err := s.api.Status().Update(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	s.settle("web")
	s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
}

// The Service fast is reconciled while each write for the Service slow is in flight, except for that of its AddressClaim.
func TestOnlyClaimsAreWrittenOneAtATime(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.11")
	reconcileOne := func(name string) error {
		_, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: keyOf(name)})
		return err
	}
	nested := false
	s.beforeWrites(func(object client.Object, subresource string) {
		othersRun := s.controller.mu.TryLock()
		if othersRun {
			s.controller.mu.Unlock()
		}
		if _, isClaim := object.(*v1alpha1.AddressClaim); othersRun == isClaim {
			t.Fatalf("other workers run during a write of %T %s: %t", object, subresource, othersRun)
		}
		if othersRun && !nested {
			nested = true
			s.controller.planner.invalidate()
			if err := reconcileOne("fast"); err != nil {
				t.Error(err)
			}
			nested = false
		}
	})
	s.create(web("slow"), web("fast", func(service *corev1.Service) { service.CreationTimestamp = metav1.NewTime(s.now) }))
	first := reconcileOne("slow")
	s.announce()
	if err := errors.Join(first, reconcileOne("slow")); err != nil {
		t.Fatal(err)
	}
	s.want("slow", "192.0.2.10")
	s.want("fast", "192.0.2.11")
}

// The plan has 192.0.2.11 for the Service second when the Service late arrives.
func TestNewServiceRenewsThePlanOnlyForItsOwnRequest(t *testing.T) {
	for name, tc := range map[string]struct {
		requested, wantSecond, wantLate string
		wantOutdated                    bool
	}{
		"any address":       {"", "192.0.2.11", "192.0.2.12", false},
		"a planned address": {"192.0.2.11", "192.0.2.12", "192.0.2.11", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.10-192.0.2.12")
			s.create(web("first"), web("second"))
			s.settle("first")
			s.controller.planner.invalidate()
			if _, err := s.controller.Reconcile(t.Context(), replanRequest); err != nil {
				t.Fatal(err)
			}
			late := web("late", func(service *corev1.Service) { service.Spec.LoadBalancerIP = tc.requested })
			s.create(late)
			s.controller.serviceChanged(nil, late)
			if got := s.controller.planner.outdated.Load(); got != tc.wantOutdated {
				t.Errorf("the plan is outdated: %t, want %t", got, tc.wantOutdated)
			}
			for _, name := range []string{"second", "late"} {
				if _, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: keyOf(name)}); err != nil {
					t.Fatal(err)
				}
			}
			s.settle("second", "late")
			s.want("second", tc.wantSecond)
			s.want("late", tc.wantLate)
		})
	}
}
