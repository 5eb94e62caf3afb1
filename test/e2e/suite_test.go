//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

const (
	// director1 is always in the pool. Scenarios add and remove director2.
	director1, director2, worker = "director1", "director2", "worker1"
	rs1, rs2                     = "192.168.11.135", "192.168.11.138"
)

// suite is a running lab with the chart installed.
type suite struct {
	lab        *cluster.Lab
	deployment *deploy.Deployment
	api        client.WithWatch
	// initialState is the nodeState of each node before the chart was installed.
	initialState map[string]string
}

var (
	labName  = flag.String("lab", "e2e", "name of the lab; concurrent runs need different names")
	keep     = flag.Bool("keep", false, "reuse the lab if it is running, and leave it running")
	rounds   = flag.Int("rounds", 1, "number of times to run the scenarios")
	product  = flag.String("product", "", "test the product of this source tree instead; a relative path starts at the repository root")
	from     = flag.String("from", "", "source tree of the last release, to install first and upgrade under load")
	all      = flag.Bool("all", false, "also run the long scenarios, as make e2e-all does")
	slowdown = flag.Int("slowdown", 1, "make the clocks of emulated nodes this many times slower, for a host that cannot keep up with them")
	// Pods on director nodes are always routed. The worker's default is macvlan because bridged
	// packets traverse the node's iptables rules, which is slow on an emulated CPU.
	podNetwork = flag.String("pods", string(cluster.PodsMacvlan), "pod network of the worker: macvlan, bridge or routed")
	// A node can move behind the router only if that does not change its InternalIP.
	flowCache = flag.Bool("flow-cache", false, "install the chart with the flow cache")

	separateManagement = flag.Bool("separate-management", false, "give the nodes of TestE2E their InternalIP on the management network")
)

// TestE2E runs the scenario groups in order on one lab. The Makefile selects groups by name.
func TestE2E(t *testing.T) {
	nodes := cluster.Defaults(*labName)
	nodes.Pods = []cluster.PodNetwork{cluster.PodNetwork(*podNetwork)}
	nodes.SeparateManagement = *separateManagement
	s := newSuite(t, nodes)
	if *from != "" {
		s.runScenarios(t, []scenario{{"update", updates, quick}})
	}
	for range *rounds {
		s.runScenarios(t, []scenario{
			{"serving", serving, quick},
			{"health-checks", healthChecks, quick},
			// This group unloads IPVS on director2, so it precedes all that add that node to the pool.
			{"membership", membership, quick},
			{"pods", pods, quick},
			{"routed-pods", routedPods, quick},
			{"pair", pair, quick},
		})
	}
	s.runScenarios(t, []scenario{{"readme", followsREADME, quick}, {"uninstall", uninstalls, quick}})
}

type scenario struct {
	name string
	run  func(*testing.T, *suite)
	// long scenarios run only with -all.
	long bool
}

const quick, long = false, true

// runScenarios runs scenarios in order. After a failure it calls dumpState and the given functions.
func (s *suite) runScenarios(t *testing.T, scenarios []scenario, more ...func(*testing.T)) {
	for _, scenario := range scenarios {
		if scenario.long && !*all {
			continue
		}
		if t.Run(scenario.name, func(t *testing.T) { scenario.run(t, s) }) {
			continue
		}
		s.dumpState(t)
		for _, dump := range more {
			dump(t)
		}
	}
}

// logConsole logs the end of the worker's console output.
func (s *suite) logConsole(t *testing.T) {
	t.Helper()
	console, err := os.ReadFile(filepath.Join(filepath.Dir(s.lab.Kubeconfig()), "logs", worker+".console"))
	t.Logf("end of the console of %s:\n%s (%v)", worker, console[max(0, len(console)-3000):], err)
}

// awaitNode waits until a node is Ready.
func (s *suite) awaitNode(t *testing.T, name string) {
	t.Helper()
	await(t, 5*time.Minute, func() string { return s.notReadyReason(t.Context(), name) })
}

// notReadyReason returns why a node is not Ready, or "" if it is.
func (s *suite) notReadyReason(ctx context.Context, name string) string {
	var node corev1.Node
	if err := s.api.Get(ctx, types.NamespacedName{Name: name}, &node); err != nil {
		return err.Error()
	}
	// A node's conditions stay unchanged during a power cut that is shorter than nodeGracePeriod.
	bootID, err := s.lab.Output(ctx, name, "cat", "/proc/sys/kernel/random/boot_id")
	if err != nil {
		return err.Error()
	}
	if strings.TrimSpace(bootID) != node.Status.NodeInfo.BootID {
		return name + " has not reported its status since it booted"
	}
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue {
			return ""
		}
	}
	return name + " is not Ready"
}

// nodeGracePeriod keeps a node Ready while its kubelet gets no CPU time. Kubernetes would otherwise
// remove the node's working pods from their EndpointSlices. A scenario that waits for a node to become
// NotReady sets its own period.
const nodeGracePeriod = 10 * time.Minute

// newLab starts a lab without the operator.
func newLab(t *testing.T, nodes cluster.Config) *suite {
	ctx := t.Context()
	nodes.NodeGracePeriod = cmp.Or(nodes.NodeGracePeriod, nodeGracePeriod)
	nodes.Slowdown = guest.Slowdown(*slowdown)
	tearDownOnAbort(t)
	// A killed run leaves its lab in an unknown state.
	if err := tearDown(); err != nil {
		t.Fatal(err)
	}
	lab, err := cluster.Up(ctx, nodes, os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := tearDown(); err != nil {
			t.Error(err)
		}
	})
	s := &suite{lab: lab}
	if s.api, err = api.Connect(lab.Kubeconfig()); err != nil {
		t.Fatal(err)
	}
	return s
}

// newSuite starts a lab and installs the chart with the given Helm values.
func newSuite(t *testing.T, nodes cluster.Config, values ...string) *suite {
	ctx, s := t.Context(), newLab(t, nodes)
	if nodes.Directors > 1 {
		s.labelDirector2(t, nil)
	}
	var err error
	if s.deployment, err = deploy.NewOf(ctx, cmp.Or(*from, *product), s.lab, os.Stdout); err != nil {
		t.Fatal(err)
	}
	if nodes.Plugin == nil { // A real plugin changes the nodes too.
		s.initialState = s.nodeStates(t)
	}
	if err := s.deployment.Install(ctx, withCache(values)...); err != nil {
		s.dumpState(t)
		t.Fatal(err)
	}
	return s
}

// tearDownOnAbort stops the lab if the run is interrupted or about to time out. The testing package
// runs no cleanups in those cases.
func tearDownOnAbort(t *testing.T) {
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	tooLong := make(<-chan time.Time)
	if deadline, limited := t.Deadline(); limited {
		tooLong = time.After(time.Until(deadline) - time.Minute)
	}
	finished := make(chan struct{})
	// stop cancels the context, so finished must be closed first.
	t.Cleanup(func() { close(finished); stop() })
	go func() {
		reason := "interrupted"
		select {
		case <-finished:
			return
		case <-interrupted.Done():
		case <-tooLong:
			reason = "the run is about to exceed -timeout"
		}
		select {
		case <-finished: // The test's own cleanup stops the lab.
			return
		default:
		}
		fmt.Fprintln(os.Stderr, "e2e:", reason)
		if err := tearDown(); err != nil {
			fmt.Fprintln(os.Stderr, "e2e:", err)
		}
		os.Exit(1)
	}()
}

func tearDown() error {
	if *keep {
		return nil
	}
	return cluster.Down(context.Background(), *labName)
}

func (s *suite) parallel(t *testing.T, scenarios map[string]func(*testing.T, *suite)) {
	for name, run := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, s)
		})
	}
}

// labelDirector2 sets the director label of director2. A nil value removes it.
func (s *suite) labelDirector2(t *testing.T, value *string) {
	t.Helper()
	s.setDirectorLabel(t, director2, value)
}

// setDirectorLabel sets a node's director label, or removes it if value is nil. It also removes the
// annotation that marks a node as chosen by the manager. Cleanups may call it.
func (s *suite) setDirectorLabel(t *testing.T, node string, value *string) {
	t.Helper()
	label := "null"
	if value != nil {
		label = strconv.Quote(*value)
	}
	patch := fmt.Sprintf(`{"metadata":{"labels":{%q:%s},"annotations":{%q:null}}}`, cluster.DirectorLabel, label, v1alpha1.AnnotationChosenDirector)
	s.patchNode(t, node, patch)
}

// patchNode applies a JSON merge patch to a Node. Cleanups may call it.
func (s *suite) patchNode(t *testing.T, node, patch string) {
	t.Helper()
	object := &corev1.Node{Name: node}
	if err := s.api.Patch(context.Background(), object, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		t.Error(err)
	}
}

// await polls until check returns "", and fails the test with its last result after timeout on
// the nodes' clocks. It polls only once a second, because each command on a node takes emulated CPU
// time from the director.
func await(t *testing.T, timeout time.Duration, check func() string) {
	t.Helper()
	deadline := time.NewTimer(onNodes(timeout))
	defer deadline.Stop()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		reason := check()
		if reason == "" {
			return
		}
		select {
		case <-deadline.C:
			t.Fatalf("after %s: %s", timeout, reason)
		case <-t.Context().Done():
			t.Fatalf("interrupted: %s", reason)
		case <-ticker.C:
		}
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// onNodes returns the real time in which the nodes' clocks advance by d.
func onNodes(d time.Duration) time.Duration { return d * time.Duration(max(1, *slowdown)) }

// pause waits for d on the nodes' clocks, and fails the test if it is interrupted.
func pause(t *testing.T, d time.Duration) {
	t.Helper()
	sleep(t, onNodes(d))
}

// sleep is like pause, in real time.
func sleep(t *testing.T, d time.Duration) {
	t.Helper()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.Context().Done():
		t.Fatal("interrupted")
	}
}

// createReady adds a VirtualServer's VIP to both real servers, creates the VirtualServer and waits
// until it is Ready.
func (s *suite) createReady(t *testing.T, vs *v1alpha1.VirtualServer) {
	t.Helper()
	for _, host := range []string{cluster.RS1, cluster.RS2} {
		s.addLoopbackVIP(t, host, string(vs.Spec.Addresses[0]))
	}
	s.create(t, vs)
	s.awaitReady(t, vs.Name)
}

// create creates a VirtualServer, and deletes it at the end of the test.
func (s *suite) create(t *testing.T, vs *v1alpha1.VirtualServer) {
	t.Helper()
	if err := s.api.Create(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.api.Delete(context.Background(), vs); client.IgnoreNotFound(err) != nil {
			t.Error(err)
		}
	})
}

// addLoopbackVIP configures a real server for direct routing as an administrator would. It keeps
// the VIPs of other scenarios.
func (s *suite) addLoopbackVIP(t *testing.T, host, vip string) {
	t.Helper()
	for _, sysctl := range []string{"lo/arp_ignore=1", "all/arp_ignore=1", "lo/arp_announce=2", "all/arp_announce=2"} {
		name, value, _ := strings.Cut(sysctl, "=")
		s.run(t, host, "sh", "-c", "echo "+value+" > /proc/sys/net/ipv4/conf/"+name)
	}
	address := netip.MustParseAddr(vip)
	s.run(t, host, "ip", "address", "replace", netip.PrefixFrom(address, address.BitLen()).String(), "dev", "lo")
}

func (s *suite) awaitReady(t *testing.T, name string) {
	t.Helper()
	await(t, 3*time.Minute, func() string {
		vs := s.virtualServer(t, name)
		if meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) &&
			vs.Status.RealServerCounts.Ready == vs.Status.RealServerCounts.Total {
			return ""
		}
		return fmt.Sprintf("VirtualServer %s is not Ready: %+v", name, vs.Status)
	})
}

func (s *suite) virtualServer(t *testing.T, name string) *v1alpha1.VirtualServer {
	t.Helper()
	var vs v1alpha1.VirtualServer
	if err := s.api.Get(t.Context(), types.NamespacedName{Namespace: "default", Name: name}, &vs); err != nil {
		t.Fatal(err)
	}
	return &vs
}

// awaitCondition waits until a VirtualServer's condition has the reason, and returns its message.
func (s *suite) awaitCondition(t *testing.T, name, kind, reason string) string {
	t.Helper()
	message := ""
	await(t, 3*time.Minute, func() string {
		condition := meta.FindStatusCondition(s.virtualServer(t, name).Status.Conditions, kind)
		if condition != nil && condition.Reason == reason {
			message = condition.Message
			return ""
		}
		return fmt.Sprintf("condition %s of %s is %+v, want reason %s", kind, name, condition, reason)
	})
	return message
}

// run runs a command on a node or host and returns its output.
func (s *suite) run(t *testing.T, where string, args ...string) string {
	t.Helper()
	out, err := s.lab.Output(t.Context(), where, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// startTraffic sends requests until the returned function is called or the test ends. The default
// sender is the host client.
func (s *suite) startTraffic(t *testing.T, options load.Options) (stop func() load.Summary) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	begin := time.Now()
	if options.Dial == nil {
		options.Dial = s.lab.Dial(cluster.Client)
	}
	recorder, wait := load.Start(ctx, options)
	stopped := false
	stop = func() load.Summary {
		if !stopped {
			stopped = true
			cancel()
			wait()
		}
		return load.Summarize(recorder.Results(begin, time.Now()))
	}
	t.Cleanup(func() { stop() })
	return stop
}

// dumpState logs the output and the kernel state of both directors, and the worker's console.
func (s *suite) dumpState(t *testing.T) {
	t.Helper()
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	for _, node := range []string{director1, director2} {
		for _, command := range []string{
			"tail -n 60 $(ls -t /var/log/pods/*/director/*.log | head -1)",
			"ipvsadm -Ln; ip -br address; nft list table inet lvs-operator",
		} {
			out, err := s.lab.Output(ctx, node, "sh", "-c", command)
			t.Logf("%s: %s\n%s (%v)", node, command, out, err)
		}
	}
	if s.lab.Config().Workers > 0 {
		s.logConsole(t)
	}
}

// newVirtualServer returns a VirtualServer for rs1 and rs2 with weights 1 and 2 and a fast TCP
// check.
func newVirtualServer(name, vip string, changes ...func(*v1alpha1.VirtualServerSpec)) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{
		Namespace: "default", Name: name,
		Spec: v1alpha1.VirtualServerSpec{
			Addresses: []v1alpha1.IPAddress{v1alpha1.IPAddress(vip)},
			Ports:     []v1alpha1.Port{{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP}},
			Scheduler: v1alpha1.SchedulerWeightedRoundRobin,
			RealServers: []v1alpha1.RealServer{
				{Address: rs1, Weight: new(int32(1))},
				{Address: rs2, Weight: new(int32(2))},
			},
			HealthChecks: []v1alpha1.HealthCheck{{
				Name: "default", Type: v1alpha1.HealthCheckTCP,
				Interval: duration(time.Second), Timeout: duration(3 * time.Second), RetryInterval: duration(time.Second),
				FailureThreshold: 3, SuccessThreshold: 1, InitialState: v1alpha1.InitialStateDown,
			}},
		},
	}
	for _, change := range changes {
		change(&vs.Spec)
	}
	return vs
}

func duration(d time.Duration) metav1.Duration { return metav1.Duration{Duration: d} }

// httpAddress returns the address of a VIP's port 80.
func httpAddress(vip string) string { return net.JoinHostPort(vip, "80") }
