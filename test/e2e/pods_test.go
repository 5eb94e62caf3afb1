//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

const (
	// podVIP and podVIP6 forward to the Deployment that the scenarios share.
	podVIP, podVIP6 = "192.168.11.220", "fd00:11::220"
	// replicas is the size of that Deployment.
	replicas = 6
	farm     = "farm"
	// slowResponse is a request timeout that tolerates a node whose emulated CPU is busy starting
	// pods. It hides lost packets, so wantAsGoodAsNodePorts also bounds late answers.
	slowResponse = 30 * time.Second
	// podRate is the number of new connections per second.
	podRate = 20
)

// pods covers pods as real servers. Most scenarios share one Deployment on the directors' L2
// network.
func pods(t *testing.T, s *suite) {
	before := s.nodeState(t, worker)
	s.create(t, podVirtualServer("pods", farm, podVIP, podVIP6))
	s.deploy(t, workerDeployment(farm))
	// Starting all pods at once stalls an emulated node for a minute.
	for number := int32(1); number <= replicas; number++ {
		s.scale(t, farm, number)
		s.awaitPods(t, "pods", number)
	}
	t.Run("parallel", func(t *testing.T) {
		s.parallel(t, map[string]func(*testing.T, *suite){
			"pods answer over IPv4 and IPv6, and replies bypass the director": forwardsToPods,
			"endpoints of a Service are real servers":                         forwardsToEndpoints,
			"the readiness gate of an unselected pod is open":                 opensGate,
			"DR reaches a local routed pod and reports one behind a gateway":  reportsGateway,
			"a deselected pod is restored":                                    restoresPod,
		})
	})
	s.runScenarios(t, []scenario{
		{"a new sandbox of the same pod is prepared", followsSandbox, long},
		{"a second VIP does not disturb the first", addsVIP, long},
		{"a rolling restart loses nothing", rollsPods, long},
		{"a killed pod loses only its own connections", killsPod, quick},
		{"pods scale to zero and back", scalesPods, long},
		{"a host network pod answers, and its node is restored", forwardsToHostNetwork, long},
		{"the pods' node loses power", cutsPodsPower, long},
		{"deletion leaves nothing on the nodes", func(t *testing.T, s *suite) { leavesNothing(t, s, before) }, quick},
	}, s.dumpPods)
}

func forwardsToPods(t *testing.T, s *suite) {
	s.awaitPods(t, "pods", replicas)
	const counted = `nft add table inet e2e; ` +
		`nft add chain inet e2e in '{ type filter hook prerouting priority -400; }'; ` +
		`nft add rule inet e2e in ip daddr ` + podVIP + ` tcp dport 80 counter comment there; ` +
		`nft add rule inet e2e in ip saddr ` + podVIP + ` tcp sport 80 counter comment back; ` +
		`nft add rule inet e2e in ip6 daddr ` + podVIP6 + ` tcp dport 80 counter comment there6; ` +
		`nft add rule inet e2e in ip6 saddr ` + podVIP6 + ` tcp sport 80 counter comment back6`
	s.run(t, director1, "sh", "-c", counted)
	t.Cleanup(func() { _, _ = s.lab.Output(context.Background(), director1, "nft", "delete", "table", "inet", "e2e") })
	for _, vip := range []string{podVIP + ":80", "[" + podVIP6 + "]:80"} {
		s.wantEvenShares(t, vip, 10*replicas, replicas)
	}
	rules := s.run(t, director1, "nft", "list", "table", "inet", "e2e")
	for comment, passed := range map[string]bool{"there": true, "back": false, "there6": true, "back6": false} {
		for line := range strings.Lines(rules) {
			if strings.Contains(line, fmt.Sprintf("comment %q", comment)) && strings.Contains(line, "packets 0 ") == passed {
				t.Errorf("counter %s saw packets on the director: %t, want %t:\n%s", comment, !passed, passed, line)
			}
		}
	}
	if servers := s.virtualServer(t, "pods").Status.RealServers; len(servers) == 0 || !strings.HasPrefix(servers[0].Pod, farm+"-") {
		t.Errorf("status.realServers is %+v, want the pods' names in it", servers)
	}
}

func forwardsToEndpoints(t *testing.T, s *suite) {
	service := &corev1.Service{
		Namespace: "default", Name: "farm",
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{"app": farm}, Ports: []corev1.ServicePort{{Name: "web", Port: 8080, TargetPort: intstr.FromInt32(80)}},
		},
	}
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.api.Delete(context.Background(), service) })
	vs := podVirtualServer("by-service", farm, "192.168.11.222")
	vs.Spec.PodSelector, vs.Spec.ServiceName = nil, service.Name
	vs.Spec.Ports[0].Name = "web"
	s.create(t, vs)
	s.awaitPods(t, vs.Name, replicas)
	s.wantEvenShares(t, "192.168.11.222:80", 2*replicas, replicas)
}

func addsVIP(t *testing.T, s *suite) {
	s.wantAsGoodAsNodePorts(t, httpAddress(podVIP), podRate, s.nodePorts(t, farm, director1, worker), func() {
		s.create(t, podVirtualServer("second", farm, "192.168.11.221"))
		s.awaitPods(t, "second", replicas)
		s.wantEvenShares(t, "192.168.11.221:80", replicas, replicas)
	})
}

func opensGate(t *testing.T, s *suite) {
	s.deploy(t, workerDeployment("lonely"))
	pod := s.awaitOnlyPod(t, "lonely")
	if gate := gateOf(pod); gate == nil || gate.Reason != v1alpha1.ReasonNotSelected {
		t.Errorf("the readiness gate of an unselected pod is %+v, want reason %s", gate, v1alpha1.ReasonNotSelected)
	}
}

// reportsGateway uses DR for a pod on the director's node and for a pod behind another node's
// routing.
func reportsGateway(t *testing.T, s *suite) {
	const vip = "192.168.11.223"
	for name, node := range map[string]string{"routed-own": director1, "routed-far": director2} {
		s.deploy(t, deploy.Farm(name, node, 1))
	}
	vs := podVirtualServer("routed", "", vip)
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: "app", Operator: metav1.LabelSelectorOpIn, Values: []string{"routed-own", "routed-far"}},
	}}
	vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodDR
	s.create(t, vs)
	own, far := s.awaitOnlyPod(t, "routed-own"), s.awaitOnlyPod(t, "routed-far")
	await(t, 2*time.Minute, func() string {
		found := map[string]v1alpha1.RealServerStatus{}
		for _, server := range s.virtualServer(t, vs.Name).Status.RealServers {
			found[server.Pod] = server
		}
		if found[own.Name].State != v1alpha1.ObservedUp {
			return fmt.Sprintf("the pod of the director's own node is not Up: %+v", found)
		}
		reason := found[far.Name].Reason
		if !strings.Contains(reason, v1alpha1.ReasonNotAdjacent) || !strings.Contains(reason, "forwardingMethod Node") || !strings.Contains(reason, far.Status.PodIP) ||
			!strings.Contains(reason, s.internalIP(director2)) {
			return fmt.Sprintf("the status of the pod behind a gateway is %+v, want %s with the pod's and the gateway's address", found[far.Name], v1alpha1.ReasonNotAdjacent)
		}
		return ""
	})
	s.wantEvenShares(t, vip+":80", 4, 1)
}

// restoresPod selects a pod by a label and then removes the label.
func restoresPod(t *testing.T, s *suite) {
	const vip = "192.168.11.224"
	const found = `ip -o address show; cd /proc/sys/net; grep -H . ipv4/conf/*/arp_ignore ipv4/conf/*/arp_announce ipv4/conf/*/rp_filter ipv4/conf/*/accept_local`
	s.deploy(t, workerDeployment("guest"))
	pod := s.awaitOnlyPod(t, "guest")
	before := s.inPod(t, pod, found)
	vs := podVirtualServer("visited", "", vip)
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"visit": "yes"}}
	vs.Spec.Drain.Timeout = new(duration(0))
	s.create(t, vs)
	s.patchPod(t, pod, `{"metadata":{"labels":{"visit":"yes"}}}`)
	s.awaitPods(t, vs.Name, 1)
	s.wantEvenShares(t, vip+":80", 2, 1)
	if during := s.inPod(t, pod, found); !strings.Contains(during, vip+"/32") || !strings.Contains(during, "lo:0") {
		t.Errorf("the pod's addresses and settings are\n%s\nwant %s on lo:0", during, vip)
	}
	s.patchPod(t, pod, `{"metadata":{"labels":{"visit":null}}}`)
	await(t, 3*time.Minute, func() string {
		if after := s.inPod(t, pod, found); after != before {
			return "the pod was not restored:\n" + after + "\nwant\n" + before
		}
		return ""
	})
}

func rollsPods(t *testing.T, s *suite) {
	s.awaitPods(t, "pods", replicas)
	s.wantAsGoodAsNodePorts(t, httpAddress(podVIP), podRate, s.nodePorts(t, farm, director1, worker), func() {
		s.restart(t, farm)
		s.awaitPods(t, "pods", replicas)
	})
}

// killsPod kills one responder. Its open connections are lost, and so are new ones until the pod is
// removed.
func killsPod(t *testing.T, s *suite) {
	s.awaitPods(t, "pods", replicas)
	open, err := load.Hold(t.Context(), load.Options{Address: podVIP + ":80", Dial: s.lab.DialFrom(cluster.Client, sourcePorts())}, 3*replicas)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = open.Close() }()
	victim := s.farmPods(t)[0]
	process := s.responderPID(t, &victim)
	sum := s.underLoad(t, podVIP, func() {
		s.run(t, worker, "kill", "-9", process)
		await(t, 2*time.Minute, func() string {
			for _, server := range s.virtualServer(t, "pods").Status.RealServers {
				if server.Pod == victim.Name && server.State != v1alpha1.ObservedUp {
					return ""
				}
			}
			return "the killed pod is still Up"
		})
	})
	if lost := len(open.Probe(slowResponse)); lost > 3 {
		t.Errorf("%d of %d open connections were lost, want at most the killed pod's 3", lost, 3*replicas)
	}
	// One in six new connections fails until three checks have failed.
	if limit := sum.Requests / replicas; sum.Failed > limit {
		t.Errorf("%d of %d requests failed, want at most the %d of one pod", sum.Failed, sum.Requests, limit)
	}
	s.awaitPods(t, "pods", replicas)
}

func scalesPods(t *testing.T, s *suite) {
	s.scale(t, farm, 0)
	s.awaitCondition(t, "pods", v1alpha1.ConditionReady, v1alpha1.ReasonNoRealServers)
	s.scale(t, farm, replicas)
	s.awaitPods(t, "pods", replicas)
	s.wantEvenShares(t, podVIP+":80", 2*replicas, replicas)
}

// cutsPodsPower powers off the worker. Its pods stop answering while the API still reports them
// Ready.
func cutsPodsPower(t *testing.T, s *suite) {
	began := time.Now()
	if err := s.lab.Kill(t.Context(), worker); err != nil {
		t.Fatal(err)
	}
	destinations := func() int { return strings.Count(s.run(t, director1, "ipvsadm", "-Ln", "-t", podVIP+":80"), "Route") }
	// An interval of 2 s, then three tries with a timeout of 3 s.
	const bound = 11 * time.Second
	await(t, 3*bound, func() string {
		if n := destinations(); n > 0 {
			return fmt.Sprintf("%d pods of the dead node still get connections", n)
		}
		return ""
	})
	t.Logf("all pods were removed after %s; the check's bound is %s", time.Since(began).Round(100*time.Millisecond), bound)
	s.awaitCondition(t, "pods", v1alpha1.ConditionReady, v1alpha1.ReasonAllRealServersDown)
	if err := s.lab.Start(t.Context(), worker); err != nil {
		t.Fatal(err)
	}
	s.awaitPods(t, "pods", replicas)
	s.wantEvenShares(t, podVIP+":80", 2*replicas, replicas)
}

// nodeState returns everything that the operator could change on a node: addresses, IPVS, nftables,
// sysctls and the agent's records. It omits pod interfaces, which come and go, and the lblc
// sysctls, which appear when that scheduler's module is loaded.
func (s *suite) nodeState(t *testing.T, node string) string {
	t.Helper()
	return s.run(t, node, "sh", "-c", "ip -o address show | grep -v veth | awk '{print $2, $4}'; ipvsadm -Sn; nft list tables | grep lvs; "+
		"ip -br link show | grep -o '^veth-lvs[01]'; (ip route; ip -6 route) | grep -E '(^| )240[.]|^100:'; "+
		"tc qdisc | grep clsact; grep . /proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal; "+
		"ls /run/lvs-operator/agent/pods 2>/dev/null; cd /proc/sys/net/ipv4/conf; "+
		"for i in all default lo eth0; do grep -H . $i/arp_ignore $i/arp_announce $i/rp_filter $i/accept_local; done; "+
		"grep -H . ../vs/* | grep -v lblc; ipvsadm -L --timeout; ipvsadm -L --daemon; true")
}

// leavesNothing deletes the shared objects and expects both nodes to be clean.
func leavesNothing(t *testing.T, s *suite, before string) {
	for _, object := range []client.Object{
		&v1alpha1.VirtualServer{Namespace: "default", Name: "pods"},
		&appsv1.Deployment{Namespace: "default", Name: farm},
	} {
		if err := s.api.Delete(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	await(t, 4*time.Minute, func() string {
		if after := s.nodeState(t, worker); after != before {
			return "the worker was not restored:\n" + after + "\nwant\n" + before
		}
		return ""
	})
	// The director may have other VIPs, so only these two are checked. The clients that it remembers
	// for a port's status affect no packet, and expire within an hour.
	const state = "(ip -o address show; ipvsadm -Sn; nft list table inet lvs-operator | grep -v ' timeout 1h expires ')"
	await(t, 2*time.Minute, func() string {
		left := s.run(t, director1, "sh", "-c", state+" | grep -e "+podVIP+" -e "+podVIP6+"; true")
		if left != "" {
			return "the director's node still has\n" + left
		}
		return ""
	})
}
