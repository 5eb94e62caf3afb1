package agent

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/removal"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// fakeLastHop records the latest table.
type fakeLastHop struct {
	last netstate.LastHop
	sets int
	err  error
}

func (h *fakeLastHop) Set(_ context.Context, want netstate.LastHop) error {
	if h.err != nil {
		return h.err
	}
	h.last, h.sets = want, h.sets+1
	return nil
}

// pods counts the backends of all services.
func (h *fakeLastHop) pods() int {
	count := 0
	for _, backends := range h.last.Services {
		count += len(backends.Pods)
	}
	return count
}

// routedFixture returns a node whose pods are not on the directors' network.
func routedFixture(t *testing.T, pods ...*corev1.Pod) (*fixture, *fakeLastHop) {
	t.Helper()
	return routedFixtureWith(t, selectorServer("web", "web", "192.0.2.1"), pods...)
}

func routedFixtureWith(t *testing.T, vs *v1alpha1.VirtualServer, pods ...*corev1.Pod) (*fixture, *fakeLastHop) {
	t.Helper()
	f := newFixture(t, vs)
	director := &v1alpha1.Director{Name: "node-b", Spec: v1alpha1.DirectorSpec{NodeName: "node-b", DirectorPoolName: "default"}}
	director.Status.Address, director.Status.Addresses = "192.0.2.250", []string{"192.0.2.250/24"}
	f.create(director)
	for _, pod := range pods {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		f.create(pod)
	}
	h := &fakeLastHop{}
	f.controller.Forwarder.LastHop = h
	return f, h
}

func (f *fixture) forwardedServers() []string {
	f.t.Helper()
	return f.node().Status.VirtualServers
}

func TestNodeForwardsToRoutedPods(t *testing.T) {
	web := pod("web", "web")
	f, h := routedFixture(t, web)
	f.reconcileAfter(0)
	if h.pods() != 1 || !slices.Equal(f.forwardedServers(), []string{"shop/web"}) {
		t.Errorf("%d backends and status.virtualServers = %v, want 1 and [shop/web]", h.pods(), f.forwardedServers())
	}
	if uids := f.node().Status.HandedOnPods; !slices.Equal(uids, []string{"uid-web"}) {
		t.Errorf("status.handedOnPods = %v, want [uid-web]", uids)
	}
	if vips := f.agent.vips("uid-web"); len(vips) > 0 {
		t.Errorf("desired VIPs = %v, want none", vips)
	}

	// Directors may not have seen the deletion yet.
	f.delete(web)
	f.reconcileAfter(0)
	if h.pods() != 0 || len(h.last.Delivered) != 1 || len(f.forwardedServers()) != 1 {
		t.Errorf("%d backends, %d delivered services, status.virtualServers = %v; want only a lingering service", h.pods(), len(h.last.Delivered), f.forwardedServers())
	}
	f.reconcileAfter(maxDirectorLag)
	if len(h.last.Delivered) != 0 || len(f.forwardedServers()) != 0 {
		t.Errorf("after the linger time: %d delivered services, status.virtualServers = %v; want none", len(h.last.Delivered), f.forwardedServers())
	}
}

// Directors would otherwise send to a node that drops the traffic.
func TestStatusOmitsWhatKernelRejects(t *testing.T) {
	f, h := routedFixture(t, pod("web", "web"))
	h.err = errors.New("no nftables")
	if _, err := f.controller.Reconcile(t.Context(), request); !errors.Is(err, h.err) {
		t.Errorf("Reconcile() = %v, want the kernel's error", err)
	}
	if got := f.forwardedServers(); len(got) > 0 {
		t.Errorf("status.virtualServers = %v, want none", got)
	}
}

// A previous agent may have left a table, and the API server may be in the middle of a restore.
func TestEmptyFirstListNeedsConfirmation(t *testing.T) {
	f, h := routedFixture(t)
	f.liveFails = true
	if _, err := f.controller.Reconcile(t.Context(), request); err == nil || h.sets > 0 {
		t.Errorf("the table was written %d times without confirmation; error: %v", h.sets, err)
	}
	f.liveFails = false
	f.reconcileAfter(time.Second)
	if h.sets == 0 {
		t.Error("the table was not written after confirmation")
	}
}

// fakeTunnels records the latest VIPs and directors.
type fakeTunnels struct {
	last, directors []netip.Addr
	err             error
}

func (f *fakeTunnels) Prepare(_ context.Context, vips, directors []netip.Addr) (map[netip.Addr]uint16, error) {
	f.last, f.directors = vips, directors
	if f.err != nil {
		return nil, f.err
	}
	sizes := map[netip.Addr]uint16{}
	for _, vip := range vips {
		sizes[vip] = 1440
	}
	return sizes, nil
}

// The tunnels stay open until the linger time of the last pod has passed.
func TestNodeBehindRouterOpensTunnels(t *testing.T) {
	web := pod("web", "web")
	f, h := routedFixture(t, web)
	tunnels := &fakeTunnels{}
	f.controller.Forwarder.Tunnels = tunnels
	f.reconcileAfter(time.Second)
	if len(tunnels.last) > 0 {
		t.Errorf("tunnels on the directors' network = %v, want none", tunnels.last)
	}
	f.controller.Addresses = func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("198.51.100.31/24")} }
	f.reconcileAfter(time.Second)
	if vip := netip.MustParseAddr("192.0.2.1"); !slices.Equal(tunnels.last, []netip.Addr{vip}) || h.last.Tunneled[vip] != 1440 {
		t.Errorf("tunnels = %v and MSS = %v, want the VIP with 1440", tunnels.last, h.last.Tunneled)
	}
	if got := tunnels.directors; len(got) != 1 || got[0].String() != "192.0.2.250" {
		t.Errorf("tunnel senders = %v, want the director", got)
	}
	f.delete(web)
	for _, after := range []time.Duration{0, removal.BatchWindow, removal.ConfirmDelay} {
		f.reconcileAfter(after)
	}
	if len(tunnels.last) != 1 || h.pods() > 0 {
		t.Errorf("tunnels during the linger time = %v, want the VIP", tunnels.last)
	}
	f.reconcileAfter(maxDirectorLag)
	if len(tunnels.last) > 0 {
		t.Errorf("tunnels after the linger time = %v, want none", tunnels.last)
	}
}

func TestTunnelFailureAffectsOnlyTunneledVirtualServers(t *testing.T) {
	for own, want := range map[string]int{"192.0.2.31/24": 1, "198.51.100.31/24": 0} {
		f, _ := routedFixture(t, pod("web", "web"))
		tunnels := &fakeTunnels{err: errors.New("no module")}
		f.controller.Forwarder.Tunnels = tunnels
		f.controller.Addresses = func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(own)} }
		if _, err := f.controller.Reconcile(t.Context(), request); !errors.Is(err, tunnels.err) || len(f.forwardedServers()) != want {
			t.Errorf("on a node with %s the error is %v and the status lists %v, want %d VirtualServers", own, err, f.forwardedServers(), want)
		}
	}
}

// fakeHealth returns a fixed status for each pod address.
type fakeHealth struct {
	probes   []health.Probe
	statuses map[string]health.Status
	failed   string
}

func (c *fakeHealth) SetForNamespaces(_ string, probes map[health.Probe]string) {
	c.probes = nil
	for probe, namespace := range probes {
		if namespace == "shop" {
			c.probes = append(c.probes, probe)
		}
	}
}

func (c *fakeHealth) Report(probe health.Probe) health.Report {
	report := health.Report{Status: c.statuses[probe.Target.Addr.String()]}
	if probe.Target.Addr.String() == c.failed {
		report.LastError = "refused"
	}
	return report
}

// The API server still lists the pod as ready.
func TestUnhealthyPodGetsNoConnections(t *testing.T) {
	vs := selectorServer("web", "web", "192.0.2.1")
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Name: "tcp"}}
	first, second := pod("first", "web"), pod("second", "web")
	second.Status.PodIPs = []corev1.PodIP{{IP: "10.1.0.2"}}
	f, h := routedFixtureWith(t, vs, first, second)
	checks := &fakeHealth{statuses: map[string]health.Status{}}
	f.controller.Forwarder.Health = checks
	f.reconcileAfter(0)
	if h.pods() != 2 || len(checks.probes) != 2 {
		t.Errorf("at startup: %d backends and %d probes, want 2 and 2", h.pods(), len(checks.probes))
	}
	checks.failed = "10.1.0.2"
	f.reconcileAfter(0)
	if h.pods() != 1 {
		t.Errorf("after a first failure: %d backends, want 1", h.pods())
	}
	checks.statuses = map[string]health.Status{"10.1.0.1": health.Up, "10.1.0.2": health.Down}
	f.reconcileAfter(0)
	if h.pods() != 1 {
		t.Errorf("with one pod down: %d backends, want 1", h.pods())
	}
	third := pod("third", "web")
	third.Status.PodIPs = []corev1.PodIP{{IP: "10.1.0.3"}}
	third.Status.Conditions = first.Status.Conditions
	f.create(third)
	f.reconcileAfter(0)
	if h.pods() != 1 || len(checks.probes) != 3 {
		t.Errorf("with a new pod: %d backends and %d probes, want 1 and 3", h.pods(), len(checks.probes))
	}
	checks.statuses["10.1.0.3"] = health.Up
	f.reconcileAfter(0)
	if h.pods() != 2 {
		t.Errorf("after the new pod passed: %d backends, want 2", h.pods())
	}
}

// fakeReplies records the latest networks.
type fakeReplies struct {
	networks []netip.Prefix
	links    []string
	// filters holds the message for each interface, and reads counts the calls of Filters.
	filters map[string]string
	reads   int
}

func (f *fakeReplies) Filters(_ context.Context, arrivals []Arrival) (filters []telemetry.Filter, _ error) {
	f.reads++
	for _, a := range arrivals {
		filters = append(filters, telemetry.Filter{Message: f.filters[a.Link]})
	}
	return filters, nil
}

func (*fakeReplies) Unnumbered() []netip.Prefix { return nil }

func (f *fakeReplies) Prepare(_ context.Context, networks []netip.Prefix) ([]string, error) {
	f.networks = networks
	return f.links, nil
}

func TestReplyRoutesFollowDirectorNetworks(t *testing.T) {
	f, h := routedFixture(t, pod("web", "web"))
	replies := &fakeReplies{links: []string{"eth1"}}
	f.controller.Forwarder.Replies = replies
	f.reconcileAfter(0)
	if want := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}; !slices.Equal(replies.networks, want) || !slices.Equal(h.last.Returning, replies.links) {
		t.Errorf("networks = %v, want %v; reply interfaces = %v", replies.networks, want, h.last.Returning)
	}
	f.delete(pod("web", "web"))
	f.reconcileAfter(time.Hour)
	f.reconcileAfter(time.Hour)
	if len(replies.networks) > 0 {
		t.Errorf("networks without a pod = %v, want none", replies.networks)
	}
}

func (*fakeReplies) Uplinks() []string { return nil }

func (*fakeReplies) LinkOf(own netip.Addr) string {
	return map[string]string{"192.0.2.31": "eth2", "192.0.2.1": "vlan"}[own.String()]
}

func TestRepliesFollowTheRuleOfAnUnnumberedVIP(t *testing.T) {
	for links, want := range map[string]uint32{"vlan": netstate.ReplyMark, "eth2 vlan": netstate.ReplyMark | 1, "eth2": 0, "": 0} {
		f, h := routedFixture(t, pod("web", "web"))
		f.controller.Forwarder.Replies = &fakeReplies{links: strings.Fields(links)}
		f.reconcileAfter(0)
		if got := slices.Collect(maps.Values(h.last.Services))[0].VIPReplyMark; got != want {
			t.Errorf("with return routes on %q, the mark is %#x, want %#x", links, got, want)
		}
	}
}

func TestOwnDirectorsConnectionsReturnOnTheInterfaceOfTheVIP(t *testing.T) {
	for links, want := range map[string]uint32{"eth2": netstate.ReplyMark, "eth1 eth2": netstate.ReplyMark | 1, "eth1": 0} {
		f, h := routedFixture(t, pod("web", "web"))
		f.addresses = []netip.Prefix{netip.MustParsePrefix("192.0.2.31/24")}
		f.controller.Forwarder.Replies = &fakeReplies{links: strings.Fields(links)}
		f.reconcileAfter(0)
		if got := slices.Collect(maps.Values(h.last.Services))[0].OwnReplyMark; got != want {
			t.Errorf("with return routes on %s, the mark is %#x, want %#x", links, got, want)
		}
	}
}
