package service

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

// loadClaims takes the place of the watch of AddressClaims.
func (s *fixture) loadClaims() {
	var all v1alpha1.AddressClaimList
	if err := s.api.List(s.t.Context(), &all); err != nil {
		s.t.Fatal(err)
	}
	for i := range all.Items {
		s.controller.claims.set(&all.Items[i], true)
	}
}

// settleWithFaults returns an operation that is like settle for the Service web, but ends at the first error.
func (s *fixture) settleWithFaults(run *faulttest.Run) func() error {
	api := run.Wrap(s.api, &corev1.ServiceList{}, &v1alpha1.VirtualServerList{}, &v1alpha1.AddressClaimList{})
	// The planner reads these from the cache, and takes a failure for a reason not to use an address.
	run.Reliable = []string{"get *v1.Namespace", "list *v1alpha1.VirtualServerList"}
	s.controller.Client, s.controller.Live = api, api
	s.controller.initState()
	return func() error {
		s.loadClaims()
		for range 2 {
			s.controller.planner.invalidate()
			if _, err := s.controller.Reconcile(s.t.Context(), reconcile.Request{NamespacedName: keyOf("web")}); err != nil {
				return err
			}
			s.announce()
		}
		return nil
	}
}

func TestFailedRequests(t *testing.T) {
	withService := func(t *testing.T) *fixture {
		s := newFixture(t, "192.0.2.0/24")
		s.create(web("web"))
		return s
	}
	changing := func(change func(*corev1.Service)) faulttest.Scenario {
		return func(t *testing.T, run *faulttest.Run) func() error {
			s := withService(t)
			s.settle("web")
			service := s.service("web")
			change(service)
			if err := s.api.Update(t.Context(), service); err != nil {
				t.Fatal(err)
			}
			return s.settleWithFaults(run)
		}
	}
	for name, scenario := range map[string]faulttest.Scenario{
		"allocate":      func(t *testing.T, run *faulttest.Run) func() error { return withService(t).settleWithFaults(run) },
		"change a port": changing(func(s *corev1.Service) { s.Spec.Ports[0].Port = 8080 }),
		"release":       changing(func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }),
		"drop the cleanup finalizer": func(t *testing.T, run *faulttest.Run) func() error {
			s := withService(t)
			s.edit("web", func(s *corev1.Service) { s.Finalizers = []string{"example.com/backup", cleanupFinalizer} })
			s.settle("web")
			if err := s.api.Delete(t.Context(), web("web")); err != nil {
				t.Fatal(err)
			}
			// The other scenarios cover the release of the address.
			api := run.Wrap(s.api, &corev1.ServiceList{})
			s.controller.Client, s.controller.Live = api, api
			return func() error { return s.controller.dropFinalizer(t.Context(), s.service("web")) }
		},
		"count": func(t *testing.T, run *faulttest.Run) func() error {
			s := withService(t)
			s.settle("web")
			counter := &Counter{Client: run.Wrap(s.api, &v1alpha1.DirectorPoolList{}), Now: func() time.Time { return s.now }}
			return func() error {
				s.now = s.now.Add(countInterval)
				_, err := counter.Reconcile(t.Context(), reconcile.Request{NamespacedName: keyOf("/default")})
				return err
			}
		},
	} {
		t.Run(name, func(t *testing.T) { faulttest.Sweep(t, scenario) })
	}
}

// A failed dry run must not count as a mistake in the annotation, or cost the last good settings.
func TestFailedRequestsOfBalancing(t *testing.T) {
	for name, text := range map[string]string{"change": "scheduler: lc", "mistake": "mistake"} {
		t.Run(name, func(t *testing.T) {
			faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
				s := newFixture(t, "192.0.2.1")
				s.create(web("web", balanced("scheduler: rr")))
				s.settle("web")
				s.edit("web", balanced(text))
				operation := s.settleWithFaults(run)
				// Each run is slow, so only the writes fail.
				run.Reliable = append(run.Reliable, "get *v1.Service", "get *v1alpha1.VirtualServer", "get *v1.ClusterRoleBinding", "get *v1.ConfigMap",
					"list *v1alpha1.DirectorPoolList", "list *v1alpha1.DirectorList", "list *v1.EndpointSliceList", "list *v1.ServiceList")
				return operation
			})
		})
	}
}
