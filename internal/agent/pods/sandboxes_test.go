package pods_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/agent/pods"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
)

func TestUnavailableRuntimeChangesNothing(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.with(func() { n.down = errors.New("connection refused") })
		after(time.Minute)
		reports, err := p.Reports()
		if err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("Reports() = %v", err)
		}
		if diff := cmp.Diff([]netip.Addr{vip1}, reports[0].VIPs, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Error(diff)
		}
		// Pods with a known sandbox are still updated.
		p.SetDesired([]podstate.Pod{pod("a", vip1, vip2)})
		after(time.Second)
		n.expectVIPs(t, "s1", vip1, vip2)
		n.with(func() { n.down = nil })
		after(pods.DefaultPoll + time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1, vip2))
		if errs := strings.Count(p.log.String(), "level=ERROR"); errs != 1 {
			t.Errorf("%d errors were logged, want 1", errs)
		}
	})
}

// Such a pod gets no VIP and reports none, or directors would send it traffic that it drops. A VIP
// from a previous agent is removed.
func TestPodWithOwnStackGetsNoVIP(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.expectVIPs(t, "s1", vip1)
		p.stop()

		n.with(func() { n.sandboxes[0].OwnStack = true })
		p = n.start(t)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		reports, err := p.Reports()
		if err != nil || len(reports) != 1 || !reports[0].OwnStack || reports[0].Complete || len(reports[0].VIPs) > 0 ||
			!strings.Contains(reports[0].Problem, "own network stack") {
			t.Errorf("Reports() = %+v, %v", reports, err)
		}
		after(linger + pods.AdoptedLinger)
		n.expectRestored(t, "s1")
	})
}

func TestStateOfDeletedSandboxIsRemovedAfterGracePeriod(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		// Lists can be incomplete for a while.
		var all []podnetns.Sandbox
		n.with(func() { all, n.sandboxes = n.sandboxes, nil })
		after(20 * time.Second)
		if !n.hasState("s1") {
			t.Fatal("the state was deleted before the grace period ended")
		}
		n.with(func() { n.sandboxes = all })
		after(pods.DefaultPoll + time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
		n.kill("s1")
		after(time.Minute)
		if n.hasState("s1") {
			t.Error("the state of a deleted sandbox remains")
		}
	})
}

func TestUnreadySandboxIsReleased(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.with(func() { n.sandboxes[0].Ready = false })
		n.events.Notify()
		after(0)
		p.expectReports(t, problem("a", "", "no ready sandbox"))
		n.with(func() {
			if open := n.namespaces[netnsOf("s1")].open; open != 0 {
				t.Errorf("its namespace is still open %d times", open)
			}
		})
		n.expectVIPs(t, "s1", vip1)
	})
}

func TestSandboxesArePolledWithoutEvents(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.run("s1", "a", podIP1)
		after(pods.DefaultPoll)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
	})
}

func TestOnlyNewestSandboxGetsVIPs(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.run("s2", "a", podIP2)
		n.events.Notify()
		after(time.Second)
		p.expectReports(t, complete("a", "s2", podIP2, vip1))
		after(linger)
		n.expectVIPs(t, "s2", vip1)
		n.expectRestored(t, "s1")
	})
}

func TestUnavailableRuntimeKeepsHostNetworkVIPs(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.runOnHost("h1", "a")
		p.SetDesired([]podstate.Pod{onHost(pod("a", vip1))})
		after(time.Second)
		p.stop()

		// The next process has no details of the sandbox when the pod becomes desired.
		p = n.start(t)
		p.SetDesired(nil)
		after(time.Second)
		n.with(func() { n.down = errors.New("connection refused") })
		after(pods.AdoptedLinger / 2)
		n.onRemoval(func(_ string, vip netip.Addr) { t.Errorf("%s was removed", vip) })
		p.SetDesired([]podstate.Pod{onHost(pod("a", vip1))})
		after(2 * pods.AdoptedLinger)
		n.expectVIPs(t, "", vip1)
		n.with(func() { n.down = nil })
		after(pods.DefaultPoll + time.Second)
		p.expectReports(t, complete("a", "h1", addr("192.0.2.250"), vip1))
	})
}
