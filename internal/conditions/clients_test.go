package conditions

import (
	"net/netip"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestAddressInUseByAnotherHostIsNotAccepted(t *testing.T) {
	claimed := Failure{Reason: v1alpha1.ReasonAddressClaimed, Message: "192.168.11.200 belongs to 02:00:00:00:00:09"}
	status := VirtualServer(scene{vs: web(), address: func(a *Address) {
		*a = Address{Failure: claimed, Desired: a.Desired}
	}}.outcome())
	accepted := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionAccepted)
	if accepted.Status != metav1.ConditionFalse || accepted.Reason != claimed.Reason || accepted.Message != claimed.Message {
		t.Errorf("accepted: %+v", accepted)
	}
	for _, kind := range []string{v1alpha1.ConditionProgrammed, v1alpha1.ConditionReady} {
		if c := meta.FindStatusCondition(status.Conditions, kind); c.Status != metav1.ConditionFalse || c.Reason != v1alpha1.ReasonNotAccepted {
			t.Errorf("%+v", c)
		}
	}
}

func TestUnreachableServiceIsNotReady(t *testing.T) {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 80}
	for name, tc := range map[string]struct {
		port uint16
		want metav1.ConditionStatus
	}{
		"its own":                         {80, metav1.ConditionFalse},
		"another VirtualServer's service": {443, metav1.ConditionTrue},
	} {
		t.Run(name, func(t *testing.T) {
			service.Port = tc.port
			status := VirtualServer(scene{vs: web(), results: map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": up()}, address: func(a *Address) {
				a.Dropped = map[netstate.ServiceKey]Failure{service: {Reason: v1alpha1.ReasonDroppedBeforeIPVS, Message: "chain INPUT drops it"}}
			}}.outcome())
			ready := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionReady)
			if ready.Status != tc.want || tc.want == metav1.ConditionFalse && (ready.Reason != v1alpha1.ReasonDroppedBeforeIPVS || ready.Message != "chain INPUT drops it") {
				t.Errorf("ready: %+v", ready)
			}
		})
	}
}

func TestDirectorListsGlobalAddresses(t *testing.T) {
	all := []netip.Prefix{
		netip.MustParsePrefix("fd00::11/64"), netip.MustParsePrefix("192.168.11.31/24"), netip.MustParsePrefix("127.0.0.1/8"),
		netip.MustParsePrefix("fe80::1/64"), netip.MustParsePrefix("10.0.0.1/8"), netip.MustParsePrefix("10.0.0.1/8"),
	}
	status := Director(DirectorOutcome{Director: &v1alpha1.Director{}, Addresses: all})
	if want := []string{"10.0.0.1/8", "192.168.11.31/24", "fd00::11/64"}; !slices.Equal(status.Addresses, want) {
		t.Errorf("addresses %v, want %v", status.Addresses, want)
	}
	for i := range 100 {
		all = append(all, netip.PrefixFrom(netip.AddrFrom4([4]byte{172, 16, 0, byte(i)}), 24))
	}
	if status := Director(DirectorOutcome{Director: &v1alpha1.Director{}, Addresses: all}); len(status.Addresses) != maxAddresses {
		t.Errorf("%d addresses, want %d", len(status.Addresses), maxAddresses)
	}
}
