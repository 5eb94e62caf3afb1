package agent

import (
	"fmt"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestTunnelSendersFollowDirectors(t *testing.T) {
	first := *slimDirector(&v1alpha1.Director{Status: v1alpha1.DirectorStatus{
		Address: "192.0.2.2", IPv6Address: "fe80::2", Addresses: []string{"10.0.0.2/24", "192.0.2.2/24", "2001:db8::2/64"},
	}})
	second := v1alpha1.Director{Status: v1alpha1.DirectorStatus{Address: "192.0.2.3"}}
	var senders tunnelSenders
	now := time.Now()
	expect := func(when, want string, directors ...v1alpha1.Director) {
		t.Helper()
		if got := fmt.Sprint(senders.update(directors, now)); got != want {
			t.Errorf("%s: senders = %s, want %s", when, got, want)
		}
	}
	expect("at the start", "[10.0.0.2 192.0.2.2 2001:db8::2]", first)
	expect("a director joins", "[10.0.0.2 192.0.2.2 192.0.2.3 2001:db8::2]", first, second)
	expect("a director is deleted", "[10.0.0.2 192.0.2.2 192.0.2.3 2001:db8::2]", second)
	now = now.Add(directorGracePeriod + time.Second)
	expect("after the grace period", "[192.0.2.3]", second)
}
