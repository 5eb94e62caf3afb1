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
