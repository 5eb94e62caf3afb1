package pods_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/agent/pods"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
)

var (
	vip1, vip2, vip6 = addr("192.0.2.1"), addr("192.0.2.2"), addr("2001:db8::1")
	podIP1, podIP2   = addr("192.0.2.101"), addr("192.0.2.102")
)

// linger applies to all VIPs in these tests.
const linger = 20 * time.Second

func pod(uid string, vips ...netip.Addr) podstate.Pod {
	p := podstate.Pod{UID: uid, Namespace: "default", Name: "pod-" + uid}
	for _, vip := range vips {
		p.VIPs = append(p.VIPs, podstate.VIP{Addr: vip, Linger: linger})
	}
	return p
}

func onHost(p podstate.Pod) podstate.Pod {
	p.HostNetwork = true
	return p
}

// log is a buffer that is safe for concurrent use.
type log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// process is a running Agent.
type process struct {
	*pods.Agent
	node    *node
	log     *log
	changes atomic.Int32
	stop    func()
}

func (n *node) start(t *testing.T) *process {
	p := &process{node: n, log: &log{}}
	p.Agent = pods.New(pods.Options{
		Runtime: n, OpenHost: n.openHost, StateDir: n.dir,
		Changed: func() { p.changes.Add(1) },
		Log:     slog.New(slog.NewTextHandler(p.log, nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.Run(ctx)
	}()
	p.stop = func() {
		cancel()
		<-done
	}
	n.process = p
	return p
}

// withAgent runs a test with a fake node, a running agent and a fake clock.
func withAgent(t *testing.T, test func(t *testing.T, n *node, p *process)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		p := n.start(t)
		synctest.Wait()
		defer func() { n.process.stop() }()
		test(t, n, p)
		n.process.stop()
		n.mu.Lock()
		defer n.mu.Unlock()
		for path, ns := range n.namespaces {
			if ns.open != 0 {
				t.Errorf("%d hosts remain open for namespace %q", ns.open, path)
			}
		}
	})
}

// expectReports compares the reports. Problems match by substring.
func (p *process) expectReports(t *testing.T, want ...podstate.Report) {
	t.Helper()
	got, err := p.Reports()
	if err != nil {
		t.Fatal(err)
	}
	same := cmp.FilterPath(func(p cmp.Path) bool { return p.Last().String() == ".Problem" },
		cmp.Comparer(func(a, b string) bool {
			return (a == "") == (b == "") && (strings.Contains(a, b) || strings.Contains(b, a))
		}))
	if diff := cmp.Diff(want, got, same, cmp.Comparer(func(a, b netip.Addr) bool { return a == b }), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("reports (-want +got):\n%s", diff)
	}
}

func complete(uid, sandbox string, own netip.Addr, vips ...netip.Addr) podstate.Report {
	return podstate.Report{
		UID: uid, Namespace: "default", Name: "pod-" + uid, Sandbox: sandbox,
		PodAddresses: []netip.Addr{own}, VIPs: vips, Complete: true,
	}
}

func problem(uid, sandbox, text string, own ...netip.Addr) podstate.Report {
	return podstate.Report{UID: uid, Namespace: "default", Name: "pod-" + uid, Sandbox: sandbox, PodAddresses: own, Problem: text}
}

// expectVIPs checks the addresses on lo in a sandbox's namespace.
func (n *node) expectVIPs(t *testing.T, id string, vips ...netip.Addr) {
	t.Helper()
	if lo, _ := n.at(id); !slices.Equal(lo, vips) {
		t.Errorf("%s has %v on lo, want %v", id, lo, vips)
	}
}

// expectRestored checks that a sandbox's namespace is pristine and has no state directory.
func (n *node) expectRestored(t *testing.T, id string) {
	t.Helper()
	if lo, pristine := n.at(id); !pristine {
		t.Errorf("%s was not restored: lo has %v", id, lo)
	}
	if n.hasState(id) {
		t.Errorf("the state of %s remains", id)
	}
}

func (n *node) hasState(id string) bool {
	dir := filepath.Join(n.dir, "pods", id)
	if id == "" {
		dir = filepath.Join(n.dir, "host")
	}
	_, err := os.Stat(dir)
	return err == nil
}

func TestOnlyDesiredPodIsConfigured(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.run("s2", "b", podIP2)
		p.SetDesired([]podstate.Pod{pod("a", vip1, vip6)})
		after(time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1, vip6))
		n.expectVIPs(t, "s1", vip1, vip6)
		n.expectRestored(t, "s2")
		n.expectRestored(t, "")
		n.with(func() {
			if n.queries["s2"] > 0 {
				t.Error("the runtime was queried for a pod that is not desired")
			}
		})
		if p.changes.Load() == 0 {
			t.Error("Changed was not called")
		}
		calls := p.changes.Load()
		after(time.Minute)
		if p.changes.Load() != calls {
			t.Error("Changed was called without a change")
		}
	})
}

func TestAddingVIPKeepsExistingOne(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.onRemoval(func(_ string, vip netip.Addr) { t.Errorf("%s was removed", vip) })
		p.SetDesired([]podstate.Pod{pod("a", vip2, vip1)})
		after(time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1, vip2))
		n.with(func() {
			if added := n.namespaces[netnsOf("s1")].added[vip1]; added != 1 {
				t.Errorf("the first VIP was added %d times", added)
			}
		})
	})
}

func TestVIPLingersAndLeavesReportBeforeRemoval(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1, vip2)})
		after(time.Second)
		removed := 0
		n.onRemoval(func(_ string, vip netip.Addr) {
			removed++
			reports, err := p.Reports()
			if err != nil {
				t.Error(err)
			}
			for _, r := range reports {
				if slices.Contains(r.VIPs, vip) {
					t.Errorf("%s is reported during its removal", vip)
				}
			}
		})
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(linger - 2*time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1, vip2))
		after(2 * time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
		n.expectVIPs(t, "s1", vip1)

		p.SetDesired(nil)
		after(linger - 2*time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
		after(2 * time.Second)
		p.expectReports(t)
		n.expectRestored(t, "s1")
		if removed != 2 {
			t.Errorf("%d VIPs were removed, want 2", removed)
		}
	})
}

func TestLingeringVIPCanBecomeDesiredAgain(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.onRemoval(func(_ string, vip netip.Addr) { t.Errorf("%s was removed", vip) })
		for range 3 {
			p.SetDesired([]podstate.Pod{pod("a", vip1)})
			after(linger - 2*time.Second)
			p.SetDesired(nil)
			after(linger - 2*time.Second)
		}
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(2 * linger)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
	})
}

func TestLingeringVIPIsNotAdded(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.with(func() { n.namespaces[netnsOf("s1")].broken = true })
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		p.SetDesired(nil)
		n.with(func() { n.namespaces[netnsOf("s1")].broken = false })
		after(linger / 2)
		n.expectRestored(t, "s1")
	})
}

func TestDriftIsRepaired(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.with(func() {
			ns := n.namespaces[netnsOf("s1")]
			ns.lo = nil
			ns.notify()
		})
		after(0)
		n.expectVIPs(t, "s1", vip1)
		n.with(func() {
			n.namespaces[netnsOf("s1")].settings[loopback.Setting{Link: "all", Name: sysctl.ARPIgnore}.Path()] = 0
		})
		after(pods.DefaultInterval)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
		n.with(func() {
			if n.namespaces[netnsOf("s1")].settings[loopback.Setting{Link: "all", Name: sysctl.ARPIgnore}.Path()] != 1 {
				t.Error("the sysctl is not repaired")
			}
		})
	})
}

func TestNewSandboxIsConfigured(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(time.Second)
		n.kill("s1")
		n.events.Notify()
		after(time.Second)
		p.expectReports(t, problem("a", "", "no ready sandbox for the pod"))
		n.run("s2", "a", podIP2)
		n.with(func() { n.namespaces[netnsOf("s2")].broken = true })
		n.events.Notify()
		after(time.Second)
		p.expectReports(t, problem("a", "s2", errBroken.Error(), podIP2))
		n.with(func() { n.namespaces[netnsOf("s2")].broken = false })
		after(5 * time.Second)
		p.expectReports(t, complete("a", "s2", podIP2, vip1))
	})
}

func TestRestartAdoptsState(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.run("s2", "b", podIP2)
		p.SetDesired([]podstate.Pod{pod("a", vip1), pod("b", vip1)})
		after(time.Second)
		p.stop()
		n.onRemoval(func(_ string, vip netip.Addr) { t.Errorf("%s was removed", vip) })

		p = n.start(t)
		n.with(func() { n.calls = 0 })
		after(time.Hour)
		p.expectReports(t)
		n.with(func() {
			if n.calls > 0 {
				t.Errorf("%d calls before the first SetDesired", n.calls)
			}
		})

		p.SetDesired([]podstate.Pod{pod("a", vip1)})
		after(pods.AdoptedLinger - 2*time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1), complete("b", "s2", podIP2, vip1))
		n.onRemoval(nil)
		after(2 * time.Second)
		p.expectReports(t, complete("a", "s1", podIP1, vip1))
		n.expectVIPs(t, "s1", vip1)
		n.expectRestored(t, "s2")
	})
}

func TestHostNetworkPodsShareVIPs(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.runOnHost("h1", "a")
		n.runOnHost("h2", "b")
		node := addr("192.0.2.250")
		p.SetDesired([]podstate.Pod{onHost(pod("a", vip1)), onHost(pod("b", vip2))})
		after(time.Second)
		p.expectReports(t, complete("a", "h1", node, vip1, vip2), complete("b", "h2", node, vip1, vip2))
		n.expectVIPs(t, "", vip1, vip2)
		p.SetDesired([]podstate.Pod{onHost(pod("b", vip2))})
		after(linger + time.Second)
		p.expectReports(t, complete("b", "h2", node, vip2))
		p.stop()

		p = n.start(t)
		p.SetDesired(nil)
		after(pods.AdoptedLinger + time.Second)
		n.expectRestored(t, "")
	})
}

// expectManaged checks the result of ManagedNamespaces.
func (p *process) expectManaged(t *testing.T, when string, want int, wantKnown bool) {
	t.Helper()
	if got, known := p.ManagedNamespaces(); got != want || known != wantKnown {
		t.Errorf("%s: ManagedNamespaces() = %d, %t, want %d, %t", when, got, known, want, wantKnown)
	}
}

func TestNamespaceIsManagedUntilRestored(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.runOnHost("h1", "b")
		p.SetDesired([]podstate.Pod{pod("a", vip1), onHost(pod("b", vip2))})
		after(time.Second)
		p.expectManaged(t, "prepared", 2, true)
		p.stop()

		p = n.start(t)
		after(time.Second)
		p.expectManaged(t, "restarted", 0, false)
		p.SetDesired(nil)
		after(time.Second)
		p.expectManaged(t, "no longer desired", 2, true)

		n.with(func() { n.namespaces[netnsOf("s1")].broken = true })
		after(pods.AdoptedLinger)
		n.expectRestored(t, "")
		p.expectReports(t)
		p.expectManaged(t, "one restore fails", 1, true)

		n.with(func() { n.namespaces[netnsOf("s1")].broken = false })
		calls := int32(0)
		n.onRemoval(func(string, netip.Addr) {
			p.expectManaged(t, "during removal", 1, true)
			calls = p.changes.Load()
		})
		after(time.Minute)
		n.expectRestored(t, "s1")
		p.expectManaged(t, "restored", 0, true)
		if p.changes.Load() == calls {
			t.Error("Changed was not called after the last restore")
		}
	})
}

func TestHostNetworkMismatchIsReported(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.runOnHost("h1", "a")
		n.run("s1", "b", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1), onHost(pod("b", vip1))})
		after(time.Minute)
		p.expectReports(t, problem("a", "h1", "disagree"), problem("b", "s1", "disagree"))
		n.expectRestored(t, "")
		n.expectRestored(t, "s1")
	})
}

func TestFailingPodDoesNotAffectOthers(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.run("s2", "b", podIP2)
		n.run("s3", "c", addr("192.0.2.103"))
		n.with(func() {
			n.namespaces[netnsOf("s1")].broken = true
			n.sandboxes[2].Err = errors.New("it has no address yet")
			n.sandboxes[2].NetNS = ""
		})
		p.SetDesired([]podstate.Pod{pod("a", vip1), pod("b", vip1), pod("c", vip1), pod("d", vip1)})
		after(time.Second)
		p.expectReports(t,
			problem("a", "s1", errBroken.Error(), podIP1), complete("b", "s2", podIP2, vip1),
			problem("c", "s3", "no address yet"), problem("d", "", "no ready sandbox"))
		n.with(func() { n.namespaces[netnsOf("s2")].broken = true })
		after(2 * pods.DefaultInterval)
		p.expectReports(t,
			problem("a", "s1", errBroken.Error(), podIP1), problem("b", "s2", errBroken.Error(), podIP2),
			problem("c", "s3", "no address yet"), problem("d", "", "no ready sandbox"))
		n.with(func() {
			n.namespaces[netnsOf("s1")].broken = false
			n.namespaces[netnsOf("s2")].broken = false
		})
		after(time.Minute)
		p.expectReports(t,
			complete("a", "s1", podIP1, vip1), complete("b", "s2", podIP2, vip1),
			problem("c", "s3", "no address yet"), problem("d", "", "no ready sandbox"))
		if errs := strings.Count(p.log.String(), "level=ERROR"); errs > 4 {
			t.Errorf("errors are logged repeatedly: %s", p.log)
		}
	})
}

func TestConflictingVIPDoesNotAffectOthers(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		p.SetDesired([]podstate.Pod{pod("a", vip1, podIP1)})
		after(time.Second)
		r := problem("a", "s1", podIP1.String()+" is the host's own address on eth0", podIP1)
		r.VIPs = []netip.Addr{vip1}
		p.expectReports(t, r)
		n.expectVIPs(t, "s1", vip1)
	})
}

func TestPodWithoutUsableVIPIsNotModified(t *testing.T) {
	withAgent(t, func(t *testing.T, n *node, p *process) {
		n.run("s1", "a", podIP1)
		n.run("s2", "b", podIP2)
		p.SetDesired([]podstate.Pod{pod("a", podIP1), pod("b")})
		after(time.Second)
		p.expectReports(t, problem("a", "s1", "own address", podIP1), complete("b", "s2", podIP2))
		n.expectRestored(t, "s1")
		n.expectRestored(t, "s2")
	})
}
