package conditions

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestPreviousOwnerDoesNotHideAMissingSession(t *testing.T) {
	vs := web()
	address := Address{
		Failure:     Failure{Reason: v1alpha1.ReasonAddressReserved, Message: "a node has it"},
		Unreachable: Failure{Reason: v1alpha1.ReasonNoBGPSession, Message: "no session"},
	}
	got := new(conditionSet).handoverReady(Outcome{VirtualServer: vs, Addresses: map[netip.Addr]Address{addressesOf(vs)[0]: address}})
	if got.Reason != v1alpha1.ReasonDirectorsPending || got.Message != "no session" {
		t.Errorf("got %+v, want the missing session", got)
	}
}
