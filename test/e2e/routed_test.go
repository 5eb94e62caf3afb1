//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// routedVIP forwards port 80 to routed pods, and maps mappedPort to their port 80.
const routedVIP, mappedPort = "192.168.11.226", 8000

// routedReplicas returns the number of routed pods on each node. The worker has some only with
// -pods routed.
func routedReplicas() map[string]int32 {
	if cluster.PodNetwork(*podNetwork) == cluster.PodsRouted {
		return map[string]int32{director1: 1, director2: 2, worker: 1}
	}
	return map[string]int32{director1: 2, director2: 2}
}

func routedName(node string) string { return "routed-" + node }

// routedPods covers pods in per-node subnets. Two of the nodes are directors, and the VirtualServer
// does not set a forwarding method. The Makefile selects scenarios by the word "Service".
func routedPods(t *testing.T, s *suite) {
	s.labelDirector2(t, new("true"))
	t.Cleanup(func() { s.labelDirector2(t, nil) })
	s.awaitPair(t)
	total, names := int32(0), []string(nil)
	for node, count := range routedReplicas() {
		s.deploy(t, deploy.Farm(routedName(node), node, count))
		total, names = total+count, append(names, routedName(node))
	}
	vs := podVirtualServer("through-nodes", "", routedVIP)
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: "app", Operator: metav1.LabelSelectorOpIn, Values: names},
	}}
	vs.Spec.Scheduler = v1alpha1.SchedulerWeightedRoundRobin
	vs.Spec.Ports = append(vs.Spec.Ports,
		v1alpha1.Port{Name: "changed", Port: mappedPort, Protocol: v1alpha1.ProtocolTCP, TargetPort: intstr.FromInt32(80)},
		v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
	s.create(t, vs)
	s.awaitPods(t, vs.Name, total)
	s.runScenarios(t, []scenario{
		{"each pod gets its share and sees the client's address", sharesEvenly, quick},
		{"every client is answered with either director active", answersAllClients, quick},
		{"open connections survive two handovers", survivesHandover, quick},
		{"a Service gets an address and keeps it", allocatesServiceAddress, long},
		{"Services migrate from MetalLB and keep their addresses", migratesFromMetalLB, long},
		{"a Service is left to kube-proxy in ipvs mode", leavesToIPVSProxy, long},
		{"a rolling restart of routed pods loses nothing", rollsRoutedPods, long},
		{"host firewalls and network policies are respected", passesFirewalls, long},
		{"a node behind a router receives connections", forwardsBehindRouter, long},
		{"a node is restored when its agent is removed", removesAgent, long},
		{"Flannel connects the pods", worksWithFlannel, long},
		{"kube-proxy restarts and cleans up in each of its modes", survivesEachProxyMode, long},
		{"a director's power cut loses only connections to its own pods", cutsRoutedDirector, long},
		{"the pods of a dead node are removed at once", cutsRoutedPower, long},
	}, s.dumpPods, s.dumpNodes)
}

// sharesEvenly opens connections sequentially and expects each pod to get the same share.
func sharesEvenly(t *testing.T, s *suite) {
	const connections = 400
	pods := 0
	for _, count := range routedReplicas() {
		pods += int(count)
	}
	for _, address := range []string{routedVIP + ":80", fmt.Sprintf("%s:%d", routedVIP, mappedPort)} {
		// A node may learn of its last pod a moment after the directors.
		await(t, 5*time.Minute, func() string {
			sum := (&load.SerialClient{Address: address, Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}).Send(t.Context(), connections)
			t.Logf("%s: %d requests, %d failed, %v", address, sum.Requests, sum.Failed, sum.PerServer)
			if sum.Failed > 0 {
				t.Fatalf("%s: %d of %d requests failed: %v", address, sum.Failed, sum.Requests, sum.Errors)
			}
			uneven := len(sum.PerServer) != pods
			for _, answers := range sum.PerServer {
				share := connections / pods
				uneven = uneven || answers < share-5 || answers > share+5
			}
			if uneven {
				return fmt.Sprintf("%s: answers = %v, want even shares (within 5) of %d pods", address, sum.PerServer, pods)
			}
			return ""
		})
	}
	want := strings.TrimSpace(s.run(t, cluster.Client, "sh", "-c", "ip -o -4 address show dev eth0 | awk '{print $4}' | cut -d/ -f1 | head -1"))
	for range 2 * pods {
		if got := s.observedClient(t, routedVIP); got != want {
			t.Errorf("a pod sees the client %s, want %s", got, want)
		}
	}
}

// observedClient returns the client's address as a real server sees it.
func (s *suite) observedClient(t *testing.T, vip string) string {
	t.Helper()
	web := http.Client{Timeout: slowResponse, Transport: &http.Transport{DialContext: s.lab.Dial(cluster.Client), DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+vip+"/client", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := web.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// answersAllClients sends requests from both sides of the router, from each node and from the real
// server pods themselves, once with each director active.
func answersAllClients(t *testing.T, s *suite) {
	for range 2 {
		active := s.holder(t)
		for _, host := range []string{cluster.Client, cluster.Far} {
			sum := (&load.SerialClient{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(host), Timeout: slowResponse}).Send(t.Context(), 8)
			if sum.Failed > 0 || sum.Requests == 0 {
				t.Errorf("%d of %d requests from %s failed while %s was active: %v", sum.Failed, sum.Requests, host, active, sum.Errors)
			}
		}
		s.requestFromNodes(t, "while "+active+" is active")
		s.handOver(t, active)
	}
}

// requestFromNodes sends requests from each node's host network and from its pods.
func (s *suite) requestFromNodes(t *testing.T, when string) {
	t.Helper()
	const get = `printf "GET / HTTP/1.0\r\n\r\n" | %s nc -w 10 ` + routedVIP + ` 80`
	for node := range routedReplicas() {
		clients := map[string]string{"a process": ""}
		for i, process := range strings.Fields(s.run(t, node, "pidof", "responder")) {
			clients[fmt.Sprintf("pod %d", i+1)] = "nsenter -t " + process + " -n"
		}
		for requester, enter := range clients {
			for range 3 {
				if got := s.run(t, node, "sh", "-c", fmt.Sprintf(get, enter)); !strings.Contains(got, "\nrouted-") {
					t.Errorf("%s on %s got %q %s, want a pod's name", requester, node, got, when)
				}
			}
		}
	}
}

func survivesHandover(t *testing.T, s *suite) {
	next := sourcePorts()
	old := s.holdRouted(t, next)
	for range 2 {
		recent := s.holdRouted(t, next)
		s.handOver(t, s.holder(t))
		for what, open := range map[string]*load.Held{"old": old, "young": recent} {
			if lost := open.Probe(slowResponse); len(lost) > 0 {
				t.Errorf("%d of %d %s connections were lost: %v", len(lost), openConnections, what, lost[0])
			}
		}
	}
}

var rollRate = flag.Int("roll-rate", defaultRollRate(), "connections a second during the rolling restart of routed pods")

// defaultRollRate returns 50 if each of the three nodes has a CPU. That load can saturate two CPUs:
// kubelets then start no pods, and directors stall for seconds.
func defaultRollRate() int {
	if runtime.NumCPU() < 3 {
		return podRate
	}
	return 50
}

// rollsRoutedPods replaces all pods under TCP load, while a UDP client keeps its source port.
func rollsRoutedPods(t *testing.T, s *suite) {
	const pods = 6
	for node := range routedReplicas() {
		s.scale(t, routedName(node), pods/int32(len(routedReplicas())))
	}
	s.awaitPods(t, "through-nodes", pods)
	defer s.restoreRouted(t)
	udpRequest := s.udpClient(t)
	before := udpRequest()
	t.Logf("%d connections a second (set by -roll-rate)", *rollRate)
	var nodePorts []string
	for node := range routedReplicas() {
		nodePorts = append(nodePorts, s.nodePorts(t, routedName(node), node)...)
	}
	s.wantAsGoodAsNodePorts(t, httpAddress(routedVIP), *rollRate, nodePorts, func() {
		for node := range routedReplicas() {
			s.restart(t, routedName(node))
		}
	})
	after := udpRequest()
	t.Logf("%s answered a UDP client before, and %s afterwards", before, after)
	if after == before {
		t.Errorf("the deleted pod %s still answers", after)
	}
}

// restoreRouted waits until each node has its routedReplicas and all of them are ready.
func (s *suite) restoreRouted(t *testing.T) {
	t.Helper()
	total := int32(0)
	for node, count := range routedReplicas() {
		s.scale(t, routedName(node), count)
		total += count
	}
	// A terminating pod would break connections of the next scenario.
	for node, count := range routedReplicas() {
		await(t, 5*time.Minute, func() string {
			var pods corev1.PodList
			if err := s.api.List(t.Context(), &pods, client.MatchingLabels{"app": routedName(node)}); err != nil {
				return err.Error()
			}
			if len(pods.Items) != int(count) {
				return fmt.Sprintf("%s has %d pods, want %d", node, len(pods.Items), count)
			}
			return s.notReadyReason(t.Context(), node)
		})
	}
	s.awaitPods(t, "through-nodes", total)
}

// holdRouted opens connections to routed pods and keeps them open until the test ends.
func (s *suite) holdRouted(t *testing.T, ports func() int) *load.Held {
	t.Helper()
	open, err := load.Hold(t.Context(), load.Options{Address: routedVIP + ":80", Dial: s.lab.DialFrom(cluster.Client, ports)}, openConnections)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = open.Close() })
	return open
}

// cutsRoutedDirector powers off the active director, whose node also has pods.
func cutsRoutedDirector(t *testing.T, s *suite) {
	s.restoreRouted(t)
	active := s.awaitStableHolder(t)
	s.awaitDirectorCondition(t, peerOf(active), v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	open := s.holdRouted(t, sourcePorts())
	pause(t, 4*time.Second) // The kernel synchronizes connections to the standby within 2 s.
	want := slices.Clone(open.Servers)
	for i, pod := range want {
		if strings.HasPrefix(pod, routedName(active)) {
			want[i] = ""
		}
	}
	if err := s.lab.Kill(t.Context(), active); err != nil {
		t.Fatal(err)
	}
	s.awaitHolder(t, peerOf(active))
	lost := open.Probe(10 * time.Second)
	t.Logf("%d of %d connections were lost", len(lost), openConnections)
	if !slices.Equal(open.Servers, want) || len(lost) == 0 || len(lost) == openConnections {
		t.Errorf("without %s the connections lead to %q, want %q: %v", active, open.Servers, want, lost)
	}
	if err := s.lab.Start(t.Context(), active); err != nil {
		t.Fatal(err)
	}
	s.awaitPair(t)
	s.restoreRouted(t)
}

// udpClient returns a function that sends a datagram, always from the same port, and returns the
// name of the server that answered.
func (s *suite) udpClient(t *testing.T) (request func() string) {
	t.Helper()
	conn, err := s.lab.Dial(cluster.Client)(t.Context(), "udp", routedVIP+":80")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return func() (server string) {
		t.Helper()
		await(t, time.Minute, func() string {
			if err := conn.SetDeadline(time.Now().Add(slowResponse)); err != nil {
				t.Fatal(err)
			}
			answer := make([]byte, 1500)
			_, err := conn.Write([]byte("who"))
			if err == nil {
				var n int
				n, err = conn.Read(answer)
				server = strings.TrimSpace(string(answer[:n]))
			}
			if err != nil {
				return fmt.Sprintf("no answer to a datagram: %v", err)
			}
			return ""
		})
		return server
	}
}

// cutsRoutedPower powers off a node whose pods have no health check, while the API server is
// stopped.
func cutsRoutedPower(t *testing.T, s *suite) {
	victim := worker
	if _, has := routedReplicas()[victim]; !has {
		t.Log("this scenario needs routed pods on the worker: run make e2e-all PART=routed")
		return
	}
	vs := s.virtualServer(t, "through-nodes")
	vs.Spec.HealthChecks = nil
	if err := s.api.Update(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	sharesEvenly(t, s)
	if err := s.lab.StopAPI(t.Context()); err != nil {
		t.Fatal(err)
	}
	// A client retransmits its SYN after 1 s. A longer timeout would let more retransmissions hide
	// the failure.
	const oneRepeat = 1900 * time.Millisecond
	stop := s.startTraffic(t, load.Options{Address: routedVIP + ":80", Network: "tcp", Rate: podRate, Timeout: oneRepeat})
	pause(t, 5*time.Second)
	if err := s.lab.Kill(t.Context(), victim); err != nil {
		t.Fatal(err)
	}
	pause(t, 15*time.Second)
	sum := stop()
	t.Logf("%d requests, %d failed, for %s in all, %v %v", sum.Requests, sum.Failed, sum.Failing, sum.PerServer, sum.Errors)
	// The second that the retransmission hides is an allowance for emulated CPUs.
	if sum.Failing > 2*time.Second || sum.Requests == 0 {
		t.Errorf("requests failed for %s after a node died, want 2s at most", sum.Failing)
	}
	if err := s.lab.StartAPI(t.Context()); err != nil {
		t.Fatal(err)
	}
	await(t, 2*time.Minute, func() string {
		if err := s.api.List(t.Context(), &v1alpha1.DirectorList{}); err != nil {
			return err.Error()
		}
		return ""
	})
	if err := s.lab.Start(t.Context(), victim); err != nil {
		t.Fatal(err)
	}
	s.awaitNode(t, victim)
}

// restart performs a rolling restart of a Deployment and waits for it to finish.
func (s *suite) restart(t *testing.T, name string) {
	t.Helper()
	d := &appsv1.Deployment{Namespace: "default", Name: name}
	patch := fmt.Sprintf(`{"spec":{"template":{"metadata":{"annotations":{"restarted":%q}}}}}`, time.Now().Format(time.RFC3339))
	if err := s.api.Patch(t.Context(), d, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		t.Fatal(err)
	}
	await(t, 15*time.Minute, func() string {
		if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(d), d); err != nil {
			return err.Error()
		}
		want := *d.Spec.Replicas
		if st := d.Status; st.ObservedGeneration == d.Generation && st.UpdatedReplicas == want && st.AvailableReplicas == want && st.Replicas == want {
			return ""
		}
		return fmt.Sprintf("the Deployment is %+v", d.Status)
	})
}

// dumpNodes logs each node's forwarding rules, routes and agent output.
func (s *suite) dumpNodes(t *testing.T) {
	t.Helper()
	for _, n := range s.lab.Config().Nodes() {
		node := n.Name
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		out, err := s.lab.Output(ctx, node, "sh", "-c", "ipvsadm -Ln; nft list table inet lvs-operator-pods; ip route; tail -n 20 $(ls -t /var/log/pods/*/realserver/*.log | head -1)")
		stop()
		t.Logf("%s: %s (%v)", node, out, err)
	}
}
