package agent

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// tunneledFixture returns a node with the pod web, which has a VIP of each family.
func tunneledFixture(t *testing.T) (*fixture, *fakeLastHop) {
	t.Helper()
	web := pod("web", "web")
	web.Status.PodIPs = append(web.Status.PodIPs, corev1.PodIP{IP: "fd00:1::1"})
	f, h := routedFixture(t, web)
	p, director := pool(), &v1alpha1.Director{}
	director.Name = "node-b"
	for object, change := range map[client.Object]func(){
		p:        func() { p.Spec.Allow[0].Addresses = append(p.Spec.Allow[0].Addresses, "2001:db8::/64") },
		director: func() { director.Status.Addresses = append(director.Status.Addresses, "2001:db8::250/64") },
	} {
		if err := f.api.Get(t.Context(), client.ObjectKeyFromObject(object), object); err != nil {
			t.Fatal(err)
		}
		change()
		if err := f.api.Update(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	f.create(selectorServer("web6", "web", "2001:db8::1"))
	// The node is behind a router, so both families arrive through tunnels.
	f.addresses = []netip.Prefix{netip.MustParsePrefix("198.51.100.31/24"), netip.MustParsePrefix("2001:db8:1::31/64")}
	return f, h
}

const slowRead = 5 * time.Second

// slowFirewall has so many chains that reading it takes slowRead.
type slowFirewall struct{ *fakeReplies }

func (s slowFirewall) Filters(ctx context.Context, arrivals []Arrival) ([]telemetry.Filter, error) {
	time.Sleep(slowRead)
	return s.fakeReplies.Filters(ctx, arrivals)
}

func TestSlowFirewallDelaysNoPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, h := tunneledFixture(t)
		f.controller.Forwarder.Replies = slowFirewall{&fakeReplies{}}
		start := time.Now()
		f.reconcileAfter(0)
		if len(h.last.Tunneled) != 2 || len(f.node().Status.HandedOnPods) != 1 {
			t.Errorf("tunneled VIPs = %v, forwarded pods = %v; want both VIPs and the pod", h.last.Tunneled, f.node().Status.HandedOnPods)
		}
		f.delete(pod("web", "web"))
		f.reconcileAfter(0)
		if took := time.Since(start); h.pods() > 0 || took > time.Second {
			t.Errorf("%d backends remain after %s, want none within a second", h.pods(), took)
		}
		time.Sleep(slowRead)
	})
}

func TestSlowFirewallIsReadOnceAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := tunneledFixture(t)
		replies := &fakeReplies{filters: map[string]string{netstate.TunnelLink6: "IPv6_rpfilter"}}
		f.controller.Forwarder.Replies = slowFirewall{replies}
		start := time.Now()
		for time.Since(start) < time.Minute {
			result, err := f.controller.Reconcile(t.Context(), request)
			if err != nil || len(f.node().Status.ReversePathFilters) > 0 {
				break
			}
			time.Sleep(result.RequeueAfter)
			f.now = f.now.Add(result.RequeueAfter)
		}
		filters := f.node().Status.ReversePathFilters
		if took := time.Since(start); len(filters) != 1 || replies.reads != 1 || took > slowRead+2*time.Second {
			t.Errorf("after %s and %d reads, the filters are %+v; want one after the first read", took, replies.reads, filters)
		}
	})
}

// quickFirewall takes half of the time for which a reconcile waits.
type quickFirewall struct{ *fakeReplies }

func (q quickFirewall) Filters(ctx context.Context, arrivals []Arrival) ([]telemetry.Filter, error) {
	time.Sleep(maxReadWait / 2)
	return q.fakeReplies.Filters(ctx, arrivals)
}

// The VirtualServer would otherwise be reported as working for a moment, although the node drops its traffic.
func TestQuickFirewallIsReportedTogetherWithThePod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := tunneledFixture(t)
		f.controller.Forwarder.Replies = quickFirewall{&fakeReplies{filters: map[string]string{netstate.TunnelLink6: "IPv6_rpfilter"}}}
		if _, err := f.controller.Reconcile(t.Context(), request); err != nil {
			t.Fatal(err)
		}
		if status := f.node().Status; len(status.HandedOnPods) != 1 || len(status.ReversePathFilters) != 1 {
			t.Errorf("the first status has the pods %v and the filters %+v, want one of each", status.HandedOnPods, status.ReversePathFilters)
		}
		time.Sleep(maxReadWait)
	})
}
