package conditions

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestUrgencyOf(t *testing.T) {
	status := func(ready metav1.ConditionStatus, reason, message, director string, up int32) v1alpha1.VirtualServerStatus {
		return v1alpha1.VirtualServerStatus{
			Conditions:       []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: ready, Reason: reason, Message: message}},
			Addresses:        []v1alpha1.AddressStatus{{Address: "192.168.11.200", Director: director}},
			RealServerCounts: &v1alpha1.RealServerCounts{Ready: up, Total: 3},
		}
	}
	before := status("True", "Ready", "2 of 3 real servers are receiving new connections", "lb-1", 2)
	for name, tc := range map[string]struct {
		desired v1alpha1.VirtualServerStatus
		want    Urgency
	}{
		"nothing":          {before, UrgencyLow},
		"wording":          {status("True", "Ready", "another message", "lb-1", 2), UrgencyLow},
		"a real server":    {status("True", "Ready", "3 of 3 real servers are receiving new connections", "lb-1", 3), UrgencyMedium},
		"it is not Ready":  {status("False", "AllRealServersDown", "", "lb-1", 0), UrgencyHigh},
		"another director": {status("True", "Ready", "2 of 3 real servers are receiving new connections", "lb-2", 2), UrgencyHigh},
	} {
		t.Run(name, func(t *testing.T) {
			if got := UrgencyOf(before, tc.desired); got != tc.want {
				t.Errorf("urgency %d, want %d", got, tc.want)
			}
		})
	}
	if got := UrgencyOf(v1alpha1.VirtualServerStatus{}, before); got != UrgencyHigh {
		t.Errorf("the first status has urgency %d, want %d", got, UrgencyHigh)
	}
}
