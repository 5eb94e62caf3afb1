package realserver

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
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

func TestOlderCRDGetsTheRestOfTheStatus(t *testing.T) {
	f := newFixture(t)
	older := interceptor.NewClient(f.api, interceptor.Funcs{SubResourceApply: func(
		ctx context.Context, c client.Client, _ string, object runtime.ApplyConfiguration, options ...client.SubResourceApplyOption,
	) error {
		if text, err := json.Marshal(object); err != nil || strings.Contains(string(text), "reversePathFilters") {
			return errors.New(".status.reversePathFilters: field not declared in schema")
		}
		return c.Status().Apply(ctx, object, options...)
	}})
	var state nodeState
	state.outcome.Now = f.now
	state.outcome.ForwardedVirtualServers = []string{"shop/web"}
	state.outcome.Filters = map[netip.Addr]telemetry.Filter{netip.MustParseAddr("2001:db8::1"): {Message: "drops"}}
	if err := (statusWriter{client: older, events: f.controller.Events, node: "node-a"}).write(t.Context(), state); err != nil {
		t.Fatal(err)
	}
	if status := f.node().Status; len(status.VirtualServers) != 1 {
		t.Errorf("status = %+v, want the VirtualServer", status)
	}
}
