package agent

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The conditions of IPv4 Services depend on the reason AnswersLost, and an IPv6 filter does not concern them.
func TestIPv6FilterDoesNotHideLostAnswers(t *testing.T) {
	f, h := tunneledFixture(t)
	kernel := &fakeConnections{}
	f.controller.Forwarder.Connections = kernel
	f.controller.Forwarder.Replies = &fakeReplies{filters: map[string]string{netstate.TunnelLink6: "IPv6_rpfilter"}}
	f.reconcileAfter(0)
	if len(h.last.Tunneled) != 2 {
		t.Fatalf("tunneled VIPs = %v, want both", h.last.Tunneled)
	}

	kernel.forwarded = 100
	f.reconcileAfter(time.Minute)
	f.reconcileAfter(time.Minute)
	tracked := meta.FindStatusCondition(f.node().Status.Conditions, v1alpha1.ConditionConnectionsTracked)
	if tracked == nil || tracked.Reason != v1alpha1.ReasonAnswersLost {
		t.Errorf("after 100 connections without a reply, the condition is %+v, want %s", tracked, v1alpha1.ReasonAnswersLost)
	}
	if filters := f.node().Status.ReversePathFilters; len(filters) != 1 || strings.Join(filters[0].Addresses, ",") != "2001:db8::1" {
		t.Errorf("reversePathFilters = %+v, want one for the IPv6 VIP", filters)
	}
}
