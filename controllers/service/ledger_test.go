package service

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// TestAClaimThatArrivesBetweenDecisionAndWriteIsNotJoined has the ledger learn of another
// Service's claim in that moment, as it does from a second manager.
func TestAClaimThatArrivesBetweenDecisionAndWriteIsNotJoined(t *testing.T) {
	s := newSetting(t, "192.168.11.200-192.168.11.201")
	s.create(web("slow"))
	book, err := s.made.book(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	of, err := s.made.readLive(t.Context(), types.NamespacedName{Namespace: "shop", Name: "slow"})
	if err != nil {
		t.Fatal(err)
	}
	step, _, err := s.made.planner.next(t.Context(), book, of.state(s.made))
	if err != nil || step.Do != ipam.Take {
		t.Fatalf("the first step is %+v, with error %v", step, err)
	}
	s.create(web("fast"))
	s.work("fast")
	if err := s.made.carryOut(t.Context(), of, step); err == nil {
		t.Errorf("%s was given twice", step.Addr)
	}
	s.work("slow")
	s.want("fast", "192.168.11.200")
	s.want("slow", "192.168.11.201")
}
