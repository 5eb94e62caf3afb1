//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"io"
	nethttp "net/http"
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

// routedVIP is served by routed pods on port 80, and on a port that they do not listen on.
const routedVIP, changedPort = "192.168.11.226", 8000

// routedFarms are the Deployments of the pods, with their nodes and how many pods each has.
// The worker's pods are routed only where it was made so.
func routedFarms() map[string]int32 {
	if cluster.PodNetwork(*podNetwork) == cluster.PodsRouted {
		return map[string]int32{lone: 1, spare: 2, other: 1}
	}
	return map[string]int32{lone: 2, spare: 2}
}

func routedName(node string) string { return "routed-" + node }

// routedPods has pods of networks of their nodes' own behind a VIP. Two of the nodes are
// directors. Nobody says how they are to be reached.
func routedPods(t *testing.T, s *suite) {
	s.setSpare(t, new("true"))
	t.Cleanup(func() { s.setSpare(t, nil) })
	s.awaitPair(t)
	total, names := int32(0), []string(nil)
	for node, count := range routedFarms() {
		s.deploy(t, deploy.Farm(routedName(node), node, count))
		total, names = total+count, append(names, routedName(node))
	}
	vs := servedByPods("through-nodes", "", routedVIP)
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: "app", Operator: metav1.LabelSelectorOpIn, Values: names},
	}}
	vs.Spec.Scheduler = v1alpha1.SchedulerWeightedRoundRobin
	vs.Spec.Ports = append(vs.Spec.Ports,
		v1alpha1.Port{Name: "changed", Port: changedPort, Protocol: v1alpha1.ProtocolTCP, TargetPort: intstr.FromInt32(80)},
		v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
	s.create(t, vs)
	s.awaitPods(t, vs.Name, total)
	s.each(t, []scenario{
		{"each pod has its share and sees the client's address", sharesEvenly, quick},
		{"whoever asks is answered, whichever director is active", answersEverybody, quick},
		{"open connections outlive a handover and back", survivesHandover, quick},
		{"a Service gets an address and keeps it", givesServiceAddress, long},
		{"Services move from MetalLB and keep their addresses", movesFromMetalLB, long},
		{"a Service is left to kube-proxy in ipvs mode", leavesToIPVSProxy, long},
		{"a rolling restart of routed pods loses nothing", rollsRoutedPods, long},
		{"host firewalls and policies let pass what they allow", passesFirewalls, long},
		{"a node behind a router serves too", servesBehindRouter, long},
		{"a node that agents leave is as it was found", agentsLeave, long},
		{"Flannel connects the pods", besideFlannel, long},
		{"kube-proxy restarts and cleans up in each of its modes", besideEachProxy, long},
		{"a director's power cut loses only connections to its own pods", cutsRoutedDirector, long},
		{"a node that dies takes its pods out at once", cutsRoutedPower, long},
	}, s.explainPods, s.explainNodes)
}

// sharesEvenly opens connections one after the other.
func sharesEvenly(t *testing.T, s *suite) {
	const connections = 400
	pods := 0
	for _, count := range routedFarms() {
		pods += int(count)
	}
	for _, address := range []string{routedVIP + ":80", fmt.Sprintf("%s:%d", routedVIP, changedPort)} {
		// A node may learn of its last pod a moment after the directors.
		await(t, 5*time.Minute, func() string {
			sum := (&load.Asker{Address: address, Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: podPatience}).Ask(t.Context(), connections)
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
				return fmt.Sprintf("%s: %v answered, want %d pods with even shares, give or take 5", address, sum.PerServer, pods)
			}
			return ""
		})
	}
	want := strings.TrimSpace(s.run(t, cluster.Client, "sh", "-c", "ip -o -4 address show dev eth0 | awk '{print $4}' | cut -d/ -f1 | head -1"))
	for range 2 * pods {
		if got := s.seenBy(t, routedVIP); got != want {
			t.Errorf("a pod sees the client %s, want %s", got, want)
		}
	}
}

// seenBy returns the client's address as whoever answers sees it.
func (s *suite) seenBy(t *testing.T, vip string) string {
	t.Helper()
	web := nethttp.Client{Timeout: podPatience, Transport: &nethttp.Transport{DialContext: s.lab.Dial(cluster.Client), DisableKeepAlives: true}}
	request, err := nethttp.NewRequestWithContext(t.Context(), nethttp.MethodGet, "http://"+vip+"/client", nil)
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

// answersEverybody asks from both sides of the router, from processes of each node and from its
// pods, which are the real servers themselves, while each of the directors is active.
func answersEverybody(t *testing.T, s *suite) {
	for range 2 {
		active := s.holder(t)
		for _, host := range []string{cluster.Client, cluster.Far} {
			sum := (&load.Asker{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(host), Timeout: podPatience}).Ask(t.Context(), 8)
			if sum.Failed > 0 || sum.Requests == 0 {
				t.Errorf("%d of %d requests of %s failed while %s is active: %v", sum.Failed, sum.Requests, host, active, sum.Errors)
			}
		}
		s.asksFromNodes(t, "while "+active+" is active")
		s.handOver(t, active)
	}
}

// asksFromNodes asks from processes of each node, and from its pods.
func (s *suite) asksFromNodes(t *testing.T, when string) {
	t.Helper()
	const get = `printf "GET / HTTP/1.0\r\n\r\n" | %s nc -w 10 ` + routedVIP + ` 80`
	for node := range routedFarms() {
		askers := map[string]string{"a process": ""}
		for i, process := range strings.Fields(s.run(t, node, "pidof", "responder")) {
			askers[fmt.Sprintf("pod %d", i+1)] = "nsenter -t " + process + " -n"
		}
		for asker, enter := range askers {
			for range 3 {
				if got := s.run(t, node, "sh", "-c", fmt.Sprintf(get, enter)); !strings.Contains(got, "\nrouted-") {
					t.Errorf("%s of %s got %q %s, want a pod's name", asker, node, got, when)
				}
			}
		}
	}
}

// handOver has the other director take over.
func (s *suite) handOver(t *testing.T, active string) {
	t.Helper()
	s.deletePod(t, active)
	s.awaitHolder(t, peerOf(active))
	s.awaitPair(t)
}

func survivesHandover(t *testing.T, s *suite) {
	next := nextPort()
	old := s.holdRouted(t, next)
	for range 2 {
		young := s.holdRouted(t, next)
		s.handOver(t, s.holder(t))
		for what, open := range map[string]*load.Held{"old": old, "young": young} {
			if lost := open.Ask(podPatience); len(lost) > 0 {
				t.Errorf("%d of %d %s connections are lost: %v", len(lost), held, what, lost[0])
			}
		}
	}
}

var rollRate = flag.Int("roll-rate", usualRollRate(), "connections a second during the rolling restart of routed pods")

// usualRollRate is 50 where each of the three nodes has a processor. On two processors that
// load can take all of both: kubelets then start no pod, and directors stand still for seconds.
func usualRollRate() int {
	if runtime.NumCPU() < 3 {
		return podRate
	}
	return 50
}

// rollsRoutedPods replaces all pods while clients connect, and one sends datagrams from one port.
func rollsRoutedPods(t *testing.T, s *suite) {
	const pods = 6
	for node := range routedFarms() {
		s.scale(t, routedName(node), pods/int32(len(routedFarms())))
	}
	s.awaitPods(t, "through-nodes", pods)
	defer s.restoreRouted(t)
	steady := s.steadyClient(t)
	before := steady()
	t.Logf("%d connections a second; -roll-rate sets that", *rollRate)
	var nodePorts []string
	for node := range routedFarms() {
		nodePorts = append(nodePorts, s.nodePorts(t, routedName(node), node)...)
	}
	s.wantAsGoodAsNodePorts(t, http(routedVIP), *rollRate, nodePorts, func() {
		for node := range routedFarms() {
			s.restart(t, routedName(node))
		}
	})
	after := steady()
	t.Logf("%s answered a UDP client before, and %s afterwards", before, after)
	if after == before {
		t.Errorf("%s answers, which is gone", after)
	}
}

// restoreRouted waits until each node has its usual pods, and all of them serve.
func (s *suite) restoreRouted(t *testing.T) {
	t.Helper()
	total := int32(0)
	for node, count := range routedFarms() {
		s.scale(t, routedName(node), count)
		total += count
	}
	// A pod that is about to end would take connections of the next scenario with it.
	for node, count := range routedFarms() {
		await(t, 5*time.Minute, func() string {
			var pods corev1.PodList
			if err := s.api.List(t.Context(), &pods, client.MatchingLabels{"app": routedName(node)}); err != nil {
				return err.Error()
			}
			if len(pods.Items) != int(count) {
				return fmt.Sprintf("%s has %d pods, want %d", node, len(pods.Items), count)
			}
			return s.unready(t.Context(), node)
		})
	}
	s.awaitPods(t, "through-nodes", total)
}

// holdRouted opens connections to routed pods, until the test ends.
func (s *suite) holdRouted(t *testing.T, ports func() int) *load.Held {
	t.Helper()
	open, err := load.Hold(t.Context(), load.Options{Address: routedVIP + ":80", Dial: s.lab.DialFrom(cluster.Client, ports)}, held)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = open.Close() })
	return open
}

// cutsRoutedDirector cuts the power of the active director, whose node has pods too.
func cutsRoutedDirector(t *testing.T, s *suite) {
	s.restoreRouted(t)
	active := s.atRest(t, s.holder(t))
	s.awaitDirectorCondition(t, peerOf(active), v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	open := s.holdRouted(t, nextPort())
	pause(t, 4*time.Second) // The kernel tells the standby of connections within 2 s.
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
	lost := open.Ask(10 * time.Second)
	t.Logf("%d of %d connections are lost", len(lost), held)
	if !slices.Equal(open.Servers, want) || len(lost) == 0 || len(lost) == held {
		t.Errorf("without %s the connections lead to %q, want %q: %v", active, open.Servers, want, lost)
	}
	if err := s.lab.Start(t.Context(), active); err != nil {
		t.Fatal(err)
	}
	s.awaitPair(t)
	s.restoreRouted(t)
}

// steadyClient returns who answers a datagram; all come from one port.
func (s *suite) steadyClient(t *testing.T) (ask func() string) {
	t.Helper()
	conn, err := s.lab.Dial(cluster.Client)(t.Context(), "udp", routedVIP+":80")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return func() (who string) {
		t.Helper()
		await(t, time.Minute, func() string {
			if err := conn.SetDeadline(time.Now().Add(podPatience)); err != nil {
				t.Fatal(err)
			}
			answer := make([]byte, 1500)
			_, err := conn.Write([]byte("who"))
			if err == nil {
				var n int
				n, err = conn.Read(answer)
				who = strings.TrimSpace(string(answer[:n]))
			}
			if err != nil {
				return fmt.Sprintf("a datagram gets no answer: %v", err)
			}
			return ""
		})
		return who
	}
}

// cutsRoutedPower cuts the power of a node with pods that nobody checks, while the API server is away.
func cutsRoutedPower(t *testing.T, s *suite) {
	victim := other
	if _, has := routedFarms()[victim]; !has {
		t.Log("the worker's pods are not routed here: make e2e-all PART=routed has such")
		return
	}
	vs := s.get(t, "through-nodes")
	vs.Spec.HealthChecks = nil
	if err := s.api.Update(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	sharesEvenly(t, s)
	if err := s.lab.StopAPI(t.Context()); err != nil {
		t.Fatal(err)
	}
	// A client repeats its SYN after 1 s. With more time, further ones would hide the node's death.
	const oneRepeat = 1900 * time.Millisecond
	stop := s.trafficOf(t, cluster.Client, load.Options{Address: routedVIP + ":80", Network: "tcp", Rate: podRate, Timeout: oneRepeat})
	pause(t, 5*time.Second)
	if err := s.lab.Kill(t.Context(), victim); err != nil {
		t.Fatal(err)
	}
	pause(t, 15*time.Second)
	sum := stop()
	t.Logf("%d requests, %d failed, for %s in all, %v %v", sum.Requests, sum.Failed, sum.Failing, sum.PerServer, sum.Errors)
	// The second that the repeated SYN hides is allowed for machines that are emulated.
	if sum.Failing > 2*time.Second || sum.Requests == 0 {
		t.Errorf("requests failed for %s after a node died, want 2s at most", sum.Failing)
	}
	if err := s.lab.StartAPI(t.Context()); err != nil {
		t.Fatal(err)
	}
	await(t, 2*time.Minute, func() string { return s.listError(t) })
	s.wakeWorker(t)
	s.awaitNode(t, victim)
}

// restart restarts the pods of a Deployment one after the other.
func (s *suite) restart(t *testing.T, name string) {
	t.Helper()
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}}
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

// explainNodes prints how nodes hand connections on.
func (s *suite) explainNodes(t *testing.T) {
	t.Helper()
	for _, node := range []string{lone, spare, other} {
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		out, err := s.lab.Output(ctx, node, "sh", "-c", "ipvsadm -Ln; nft list table inet lvs-operator-pods; ip route; tail -n 20 $(ls -t /var/log/pods/*/realserver/*.log | head -1)")
		stop()
		t.Logf("%s: %s (%v)", node, out, err)
	}
}
