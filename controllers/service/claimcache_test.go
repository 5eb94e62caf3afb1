package service

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// The cache receives another Service's AddressClaim between decision and write, as it can from a
// second manager.
func TestConcurrentClaimFailsTheWrite(t *testing.T) {
	s := newFixture(t, "192.168.11.200-192.168.11.201")
	s.create(web("slow"))
	allocator, err := s.controller.allocator(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	view, err := s.controller.readLive(t.Context(), types.NamespacedName{Namespace: "shop", Name: "slow"})
	if err != nil {
		t.Fatal(err)
	}
	step, _, err := s.controller.planner.next(t.Context(), allocator, view.state(s.controller))
	if err != nil || step.Action != ipam.Take {
		t.Fatalf("the first step is %+v, with error %v", step, err)
	}
	s.create(web("fast"))
	s.settle("fast")
	if err := s.controller.perform(t.Context(), view, step); err == nil {
		t.Errorf("%s was allocated twice", step.Addr)
	}
	s.settle("slow")
	s.want("fast", "192.168.11.200")
	s.want("slow", "192.168.11.201")
}
