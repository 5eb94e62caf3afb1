//go:build kernel

package pods_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/agent/pods"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// runtime is a container runtime whose sandboxes are netlab namespaces.
type runtime struct {
	mu        sync.Mutex
	sandboxes []podnetns.Sandbox
	events    chan struct{}
}

func (r *runtime) Sandboxes(context.Context, func(string, string) bool) ([]podnetns.Sandbox, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.sandboxes), nil
}

func (r *runtime) Changes(context.Context) <-chan struct{} { return r.events }

// run adds a sandbox whose pod has the same ID.
func (r *runtime) run(id string, ns *netlab.NS, own ...netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sandboxes = append(r.sandboxes, podnetns.Sandbox{ID: id, PodUID: id, Ready: true, NetNS: ns.Path(), Addresses: own})
}

// kernelAgent is an Agent on real namespaces. It uses a second mount of /proc/sys/net, as it does
// in a container.
type kernelAgent struct {
	*pods.Agent
	runtime *runtime
	dir     string
	changed wakeup.Signal
	stop    func()
}

// sysctlMount bind-mounts /proc/sys/net.
func sysctlMount(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount("/proc/sys/net", dir, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func newKernelAgent(t testing.TB, interval time.Duration) *kernelAgent {
	t.Helper()
	return startKernelAgent(t, t.TempDir(), &runtime{events: make(chan struct{}, 1)}, interval)
}

func startKernelAgent(t testing.TB, dir string, r *runtime, interval time.Duration) *kernelAgent {
	t.Helper()
	agent := &kernelAgent{runtime: r, dir: dir, changed: wakeup.NewSignal()}
	agent.Agent = pods.New(pods.Options{
		Runtime: r, OpenHost: pods.OpenKernel(sysctlMount(t)), StateDir: dir, Interval: interval, Poll: 200 * time.Millisecond,
		Changed: agent.changed.Notify,
		Log:     slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		agent.Run(ctx)
	}()
	agent.stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(agent.stop)
	return agent
}

// until waits until the reports satisfy a condition.
func (agent *kernelAgent) until(t testing.TB, what string, is func([]podstate.Report) bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	for {
		reports, err := agent.Reports()
		if err != nil {
			t.Fatal(err)
		}
		if is(reports) {
			return
		}
		select {
		case <-agent.changed:
		case <-deadline:
			t.Fatalf("timed out waiting for %s: %d reports, starting with %+v", what, len(reports), reports[:min(3, len(reports))])
		}
	}
}

// eventually polls a condition that the reports do not show.
func eventually(t testing.TB, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !is(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for " + what)
		}
	}
}

func allComplete(n int, vips ...netip.Addr) func([]podstate.Report) bool {
	return func(reports []podstate.Report) bool {
		for _, r := range reports {
			if !r.Complete || !slices.Equal(r.VIPs, vips) {
				return false
			}
		}
		return len(reports) == n
	}
}

// dumpNamespace returns all addresses with their labels and flags, and all interface sysctls.
func dumpNamespace(t testing.TB, ns *netlab.NS) map[string]string {
	t.Helper()
	found := map[string]string{}
	links, err := netlab.Dump(ns.Links().LinkList)
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range links {
		found[link.Attrs().Name] = fmt.Sprint(link.Attrs().Flags, link.Attrs().HardwareAddr)
		for _, a := range ns.Addresses(link.Attrs().Name, unix.AF_UNSPEC) {
			found[link.Attrs().Name+" "+a.IPNet.String()] = fmt.Sprint(a.Label, a.Scope, a.Flags&^unix.IFA_F_TENTATIVE)
		}
	}
	err = ns.Do(func() error {
		for _, root := range []string{"/proc/sys/net/ipv4/conf", "/proc/sys/net/ipv6/conf"} {
			err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
				if err != nil || entry.IsDir() || entry.Name() == "stable_secret" {
					return err
				}
				value, err := os.ReadFile(path)
				found[path] = string(value)
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func unchanged(t testing.TB, what string, before map[string]string, ns *netlab.NS) {
	t.Helper()
	if diff := cmp.Diff(before, dumpNamespace(t, ns)); diff != "" {
		t.Errorf("%s (-before +after):\n%s", what, diff)
	}
}

func podWithShortLinger(uid string, vips ...netip.Addr) podstate.Pod {
	p := pod(uid, vips...)
	for i := range p.VIPs {
		p.VIPs[i].Linger = 100 * time.Millisecond
	}
	return p
}

func TestPodsGetVIPsAndAreRestored(t *testing.T) {
	network := netlab.NewNetwork(t)
	client := network.Host("192.0.2.10/24", "2001:db8::10/64")
	web := network.Host("192.0.2.101/24", "2001:db8::101/64")
	other := network.Host("192.0.2.102/24", "2001:db8::102/64")
	// The pod has custom settings, and one of them must change.
	web.SetSysctl("ipv4/conf/all/arp_announce", "1")
	web.SetSysctl("ipv4/conf/lo/arp_ignore", "2")
	web.ServeEcho("[::]:80")
	agent := newKernelAgent(t, 200*time.Millisecond)
	agent.runtime.run("web", web, podIP1)
	agent.runtime.run("other", other, podIP2)
	// The test runs in the node's namespace.
	node, err := os.ReadFile("/proc/sys/net/ipv4/conf/all/arp_ignore")
	if err != nil {
		t.Fatal(err)
	}
	before, beforeOther := dumpNamespace(t, web), dumpNamespace(t, other)

	agent.SetDesired([]podstate.Pod{podWithShortLinger("web", vip1)})
	agent.until(t, "the first VIP", allComplete(1, vip1))
	for _, vip := range historyVIPs {
		client.Neighbor("eth0", vip.String(), web.MAC("eth0"))
	}
	connection := client.Connect("tcp", netip.AddrPortFrom(vip1, 80).String())
	connection.Echo("one")

	agent.SetDesired([]podstate.Pod{podWithShortLinger("web", vip1, vip2, vip6)})
	agent.until(t, "the others", allComplete(1, vip1, vip2, vip6))
	connection.Echo("two")
	client.Connect("tcp", netip.AddrPortFrom(vip2, 80).String()).Echo("three")
	client.Connect("tcp", netip.AddrPortFrom(vip6, 80).String()).Echo("four")
	expectDeprecated(t, web)
	unchanged(t, "a pod that is not desired was changed", beforeOther, other)

	// The watch detects the removed address, and the next check detects the sysctl.
	web.DeleteAddress("lo", vip2.String()+"/32")
	web.SetSysctl("ipv4/conf/all/arp_ignore", "0")
	eventually(t, "drift repaired", func() bool {
		_, there := dumpNamespace(t, web)["lo "+vip2.String()+"/32"]
		return there && web.Sysctl("ipv4/conf/all/arp_ignore") == "1"
	})
	connection.Echo("five")

	agent.SetDesired([]podstate.Pod{podWithShortLinger("web", vip1)})
	agent.until(t, "removal of the other VIPs", allComplete(1, vip1))
	connection.Echo("six")
	agent.SetDesired(nil)
	agent.until(t, "removal of the last VIP", allComplete(0))
	eventually(t, "removal of the state", func() bool { return empty(t, filepath.Join(agent.dir, "pods")) })
	unchanged(t, "the pod was not restored", before, web)
	unchanged(t, "the other pod was changed", beforeOther, other)
	if now, err := os.ReadFile("/proc/sys/net/ipv4/conf/all/arp_ignore"); err != nil || string(now) != string(node) {
		t.Errorf("the node's own setting was %q and is %q, %v", node, now, err)
	}
}

func empty(t testing.TB, dir string) bool {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	return len(entries) == 0
}

// expectDeprecated checks that the IPv6 VIP is not used as a source address, and that it skipped
// duplicate address detection.
func expectDeprecated(t testing.TB, ns *netlab.NS) {
	t.Helper()
	for _, a := range ns.Addresses("lo", unix.AF_INET6) {
		if !a.IP.Equal(vip6.AsSlice()) {
			continue
		}
		ones, _ := a.Mask.Size()
		if ones != 128 || a.Flags&unix.IFA_F_NODAD == 0 || a.PreferedLft != 0 || a.ValidLft != math.MaxUint32 {
			t.Errorf("the IPv6 VIP is %+v", a)
		}
		return
	}
	t.Error("the IPv6 VIP is not on lo")
}

func TestPodDoesNotAnswerNeighborRequestsForVIPs(t *testing.T) {
	network := netlab.NewNetwork(t)
	client := network.Host("192.0.2.10/24", "2001:db8::10/64")
	web := network.Host("192.0.2.101/24", "2001:db8::101/64")
	agent := newKernelAgent(t, time.Second)
	agent.runtime.run("web", web, podIP1)
	agent.SetDesired([]podstate.Pod{podWithShortLinger("web", vip1, vip6)})
	agent.until(t, "the VIPs", allComplete(1, vip1, vip6))
	for _, vip := range []netip.Addr{vip1, vip6} {
		if err := client.Silent(vip.String()); err != nil {
			t.Error(err)
		}
	}
	for _, own := range []string{"192.0.2.101", "2001:db8::101"} {
		if err := client.Ping(own); err != nil {
			t.Errorf("ping %s: %v", own, err)
		}
	}
}

func TestRestartedAgentAdoptsAndRestores(t *testing.T) {
	web := netlab.New(t)
	before := dumpNamespace(t, web)
	agent := newKernelAgent(t, time.Second)
	agent.runtime.run("web", web, podIP1)
	agent.SetDesired([]podstate.Pod{podWithShortLinger("web", vip1, vip6)})
	agent.until(t, "the VIPs", allComplete(1, vip1, vip6))
	agent.stop()
	kept := dumpNamespace(t, web)

	again := startKernelAgent(t, agent.dir, agent.runtime, time.Second)
	again.SetDesired([]podstate.Pod{podWithShortLinger("web", vip1, vip6)})
	again.until(t, "the VIPs", allComplete(1, vip1, vip6))
	unchanged(t, "the adoption changed the pod", kept, web)
	again.SetDesired(nil)
	again.until(t, "removal of the VIPs", allComplete(0))
	eventually(t, "removal of the state", func() bool { return empty(t, filepath.Join(agent.dir, "pods")) })
	unchanged(t, "the pod was not restored", before, web)
}

func TestInvalidNamespaceDoesNotAffectOthers(t *testing.T) {
	web := netlab.New(t)
	agent := newKernelAgent(t, time.Second)
	agent.runtime.run("web", web, podIP1)
	agent.runtime.sandboxes = append(agent.runtime.sandboxes, podnetns.Sandbox{
		ID: "gone", PodUID: "gone", Ready: true, NetNS: filepath.Join(t.TempDir(), "cni-1"),
	}, podnetns.Sandbox{
		ID: "node", PodUID: "node", Ready: true, NetNS: "/proc/thread-self/ns/net",
	})
	agent.SetDesired([]podstate.Pod{podWithShortLinger("gone", vip1), podWithShortLinger("node", vip1), podWithShortLinger("web", vip1)})
	agent.until(t, "problems and a VIP", func(reports []podstate.Report) bool {
		return len(reports) == 3 && strings.Contains(reports[0].Problem, "no such file") && len(reports[0].VIPs) == 0 &&
			strings.Contains(reports[1].Problem, "the node's own") && len(reports[1].VIPs) == 0 && reports[2].Complete
	})
}

// The kubelet's default limit is 110 pods, and 250 is a common maximum.
func BenchmarkFullNode(b *testing.B) {
	const many = 250
	agent := newKernelAgent(b, time.Second)
	var list []podstate.Pod
	for i := range many {
		id := fmt.Sprintf("pod%03d", i)
		agent.runtime.run(id, netlab.New(b), podIP1)
		list = append(list, podWithShortLinger(id, vip1, vip6))
	}
	for b.Loop() {
		started, used := time.Now(), cpu(b)
		agent.SetDesired(list)
		agent.until(b, "all complete", allComplete(many, vip1, vip6))
		b.ReportMetric(time.Since(started).Seconds(), "s/prepared")
		b.ReportMetric((cpu(b) - used).Seconds(), "cpu-s/prepared")
		started, used = time.Now(), cpu(b)
		threads := 0
		for time.Since(started) < 10*time.Second {
			tasks, err := os.ReadDir("/proc/self/task")
			if err != nil {
				b.Fatal(err)
			}
			threads = max(threads, len(tasks))
			<-time.After(10 * time.Millisecond)
		}
		checks := many * time.Since(started).Seconds()
		b.ReportMetric((cpu(b)-used).Seconds()/checks*1e6, "cpu-µs/check")
		b.ReportMetric(float64(threads), "threads")
		agent.SetDesired(nil)
		agent.until(b, "removal of all VIPs", allComplete(0))
	}
}

// cpu returns the CPU time of this process.
func cpu(b *testing.B) time.Duration {
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
