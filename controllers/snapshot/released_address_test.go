package snapshot

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestLateAgentDoesNotReserveAReleasedAddress(t *testing.T) {
	for _, released := range []string{"192.0.2.200/32", "192.0.2.200/24", "2001:db8::200/128"} {
		vip := netip.MustParsePrefix(released).Addr()
		name := metav1.ObjectMeta{Name: "lb-1"}
		nodes := NewNodeStore()
		nodes.Set(&v1alpha1.RealServerNode{
			ObjectMeta: name, Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.1/24", released}},
		})
		if nodes.Reserved()[vip] == "" {
			t.Errorf("%s is not reserved on a node without a director", released)
		}
		changed := nodes.Set(&v1alpha1.Director{ObjectMeta: name, Status: v1alpha1.DirectorStatus{Addresses: []string{"192.0.2.1/24"}}})
		if !changed || nodes.Reserved()[vip] != "" {
			t.Errorf("%s stays reserved after the director has reported its release", released)
		}
	}
}
