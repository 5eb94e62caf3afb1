package realserver

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// hop remembers what the node is to hand on.
type hop struct {
	last netstate.LastHop
	sets int
	err  error
}

func (h *hop) Set(_ context.Context, want netstate.LastHop) error {
	if h.err != nil {
		return h.err
	}
	h.last, h.sets = want, h.sets+1
	return nil
}

// pods counts those of each port of the VIPs.
func (h *hop) pods() int {
	count := 0
	for _, backends := range h.last.Services {
		count += len(backends.Pods)
	}
	return count
}

// routedSetting is a node whose pods are not on the directors' segment.
func routedSetting(t *testing.T, pods ...*corev1.Pod) (*setting, *hop) {
	t.Helper()
	return routedSettingOf(t, selecting("web", "web", "192.0.2.1"), pods...)
}

func routedSettingOf(t *testing.T, vs *v1alpha1.VirtualServer, pods ...*corev1.Pod) (*setting, *hop) {
	t.Helper()
	s := newSetting(t, vs)
	director := &v1alpha1.Director{ObjectMeta: metav1.ObjectMeta{Name: "node-b"}, Spec: v1alpha1.DirectorSpec{NodeName: "node-b", DirectorPoolName: "default"}}
	director.Status.Address, director.Status.Addresses = "192.0.2.250", []string{"192.0.2.250/24"}
	s.create(director)
	for _, pod := range pods {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		s.create(pod)
	}
	h := &hop{}
	s.made.LastHop = h
	return s, h
}

func (s *setting) handsOn() []string {
	s.t.Helper()
	return s.node().Status.VirtualServers
}

func TestRoutedPodsGetConnectionsByTheirNode(t *testing.T) {
	web := pod("web", "web")
	s, h := routedSetting(t, web)
	s.pass(0)
	if h.pods() != 1 || !slices.Equal(s.handsOn(), []string{"shop/web"}) {
		t.Errorf("%d pods get connections, and the node tells of %v", h.pods(), s.handsOn())
	}
	if known := s.node().Status.HandedOnPods; !slices.Equal(known, []string{"uid-web"}) {
		t.Errorf("the node tells that it knows %v", known)
	}
	if vips := s.agent.has("uid-web"); len(vips) > 0 {
		t.Errorf("the pod is to have %v besides", vips)
	}

	// Directors may not have heard yet that the pod is gone.
	s.delete(web)
	s.pass(0)
	if h.pods() != 1 {
		t.Error("that all pods are gone at once is believed at once")
	}
	s.pass(removal.BatchWindow)
	s.pass(removal.ConfirmDelay)
	if h.pods() != 0 || len(h.last.Delivered) != 1 || len(s.handsOn()) != 1 {
		t.Errorf("%d pods get connections, %d services are remembered, and the node tells of %v", h.pods(), len(h.last.Delivered), s.handsOn())
	}
	s.pass(forgetting)
	if len(h.last.Delivered) != 0 || len(s.handsOn()) != 0 {
		t.Errorf("in the end %d services are remembered, and the node tells of %v", len(h.last.Delivered), s.handsOn())
	}
}

// TestNothingIsToldOfThatTheKernelRefuses: directors would send to a node that loses it all.
func TestNothingIsToldOfThatTheKernelRefuses(t *testing.T) {
	s, h := routedSetting(t, pod("web", "web"))
	h.err = errors.New("no nftables")
	if _, err := s.made.Reconcile(t.Context(), request); !errors.Is(err, h.err) {
		t.Errorf("the error is %v", err)
	}
	if told := s.handsOn(); len(told) > 0 {
		t.Errorf("the node tells of %v", told)
	}
}

// TestAFirstListThatIsEmptyIsNotBelieved: an earlier agent may have left a table, and the API
// server may be being restored.
func TestAFirstListThatIsEmptyIsNotBelieved(t *testing.T) {
	s, h := routedSetting(t)
	s.broken = true
	if _, err := s.made.Reconcile(t.Context(), request); err == nil || h.sets > 0 {
		t.Errorf("the table was written %d times although nobody confirmed that it is to be empty, %v", h.sets, err)
	}
	s.broken = false
	s.pass(time.Second)
	if h.sets == 0 {
		t.Error("the table is not written when the API server has confirmed it")
	}
}

// tunnels remember for which VIPs there are any.
type tunnels struct {
	last []netip.Addr
	err  error
}

func (w *tunnels) Prepare(_ context.Context, vips []netip.Addr) (map[netip.Addr]uint16, error) {
	w.last = vips
	if w.err != nil {
		return nil, w.err
	}
	sizes := map[netip.Addr]uint16{}
	for _, vip := range vips {
		sizes[vip] = 1440
	}
	return sizes, nil
}

// TestANodeBehindARouterHasTunnels until directors have forgotten its last pod.
func TestANodeBehindARouterHasTunnels(t *testing.T) {
	web := pod("web", "web")
	s, h := routedSetting(t, web)
	through := &tunnels{}
	s.made.Tunnels = through
	s.pass(time.Second)
	if len(through.last) > 0 {
		t.Errorf("a node on the directors' segment has tunnels for %v", through.last)
	}
	s.made.Addresses = func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("198.51.100.31/24")} }
	s.pass(time.Second)
	if vip := netip.MustParseAddr("192.0.2.1"); !slices.Equal(through.last, []netip.Addr{vip}) || h.last.Tunneled[vip] != 1440 {
		t.Errorf("there are tunnels for %v, and segments are limited by %v", through.last, h.last.Tunneled)
	}
	s.delete(web)
	for _, after := range []time.Duration{0, removal.BatchWindow, removal.ConfirmDelay} {
		s.pass(after)
	}
	if len(through.last) != 1 || h.pods() > 0 {
		t.Errorf("a moment after the last pod there are tunnels for %v", through.last)
	}
	s.pass(forgetting)
	if len(through.last) > 0 {
		t.Errorf("in the end there are tunnels for %v", through.last)
	}
}

func TestAFailedTunnelAffectsOnlyTheVirtualServersThatNeedIt(t *testing.T) {
	for own, want := range map[string]int{"192.0.2.31/24": 1, "198.51.100.31/24": 0} {
		s, _ := routedSetting(t, pod("web", "web"))
		through := &tunnels{err: errors.New("no module")}
		s.made.Tunnels = through
		s.made.Addresses = func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(own)} }
		if _, err := s.made.Reconcile(t.Context(), request); !errors.Is(err, through.err) || len(s.handsOn()) != want {
			t.Errorf("on a node with %s the error is %v and the status lists %v, want %d VirtualServers", own, err, s.handsOn(), want)
		}
	}
}

// checks are the verdicts of pods' checks, by the pod's address.
type checks struct {
	asked    []health.Probe
	verdicts map[string]health.Status
	failed   string
}

func (c *checks) SetForNamespaces(_ string, probes map[health.Probe]string) {
	c.asked = nil
	for probe, namespace := range probes {
		if namespace == "shop" {
			c.asked = append(c.asked, probe)
		}
	}
}

func (c *checks) Report(probe health.Probe) health.Report {
	report := health.Report{Status: c.verdicts[probe.Target.Addr.String()]}
	if probe.Target.Addr.String() == c.failed {
		report.LastError = "refused"
	}
	return report
}

// TestAPodThatFailsItsCheckIsLeftOutByItsNode: the API server says that it is ready.
func TestAPodThatFailsItsCheckIsLeftOutByItsNode(t *testing.T) {
	vs := selecting("web", "web", "192.0.2.1")
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Name: "tcp"}}
	first, second := pod("first", "web"), pod("second", "web")
	second.Status.PodIPs = []corev1.PodIP{{IP: "10.1.0.2"}}
	s, h := routedSettingOf(t, vs, first, second)
	checks := &checks{verdicts: map[string]health.Status{}}
	s.made.Health = checks
	s.pass(0)
	if h.pods() != 2 || len(checks.asked) != 2 {
		t.Errorf("%d pods get connections, and %d are checked, when the agent has just started", h.pods(), len(checks.asked))
	}
	checks.failed = "10.1.0.2"
	s.pass(0)
	if h.pods() != 1 {
		t.Errorf("%d pods get connections when one has failed its first try", h.pods())
	}
	checks.verdicts = map[string]health.Status{"10.1.0.1": health.Up, "10.1.0.2": health.Down}
	s.pass(0)
	if h.pods() != 1 {
		t.Errorf("%d pods get connections while one is down", h.pods())
	}
	third := pod("third", "web")
	third.Status.PodIPs = []corev1.PodIP{{IP: "10.1.0.3"}}
	third.Status.Conditions = first.Status.Conditions
	s.create(third)
	s.pass(0)
	if h.pods() != 1 || len(checks.asked) != 3 {
		t.Errorf("%d pods get connections, and %d are checked, when a pod has just come", h.pods(), len(checks.asked))
	}
	checks.verdicts["10.1.0.3"] = health.Up
	s.pass(0)
	if h.pods() != 2 {
		t.Errorf("%d pods get connections when the new one has passed", h.pods())
	}
}

// ways remembers the networks that answers are to leave by.
type ways struct {
	networks []netip.Prefix
	links    []string
}

func (w *ways) Prepare(_ context.Context, networks []netip.Prefix) ([]string, error) {
	w.networks = networks
	return w.links, nil
}

// TestAnswersLeaveByTheDirectorsNetwork, and nothing is prepared once there is no pod.
func TestAnswersLeaveByTheDirectorsNetwork(t *testing.T) {
	s, hop := routedSetting(t, pod("web", "web"))
	w := &ways{links: []string{"eth1"}}
	s.made.Replies = w
	s.pass(0)
	if want := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}; !slices.Equal(w.networks, want) || !slices.Equal(hop.last.Returning, w.links) {
		t.Errorf("the networks are %v, want %v; answers leave by %v", w.networks, want, hop.last.Returning)
	}
	s.delete(pod("web", "web"))
	s.pass(time.Hour)
	s.pass(time.Hour)
	if len(w.networks) > 0 {
		t.Errorf("without a pod the networks are %v", w.networks)
	}
}
