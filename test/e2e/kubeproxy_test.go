//go:build e2e

package e2e

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

var comparedNetwork = flag.String("compared-pods", string(cluster.PodsRouted), "pod network of the worker in TestKubeProxy: routed or bridge")

const serviceRange = "range=192.168.11.230-192.168.11.250"

// throughDirectors sends pods and nodes through the directors. By default, they would test only kube-proxy.
const throughDirectors = "services.internalClients=Directors"

// TestKubeProxy compares Services of type LoadBalancer with the real kube-proxy, on a cluster whose
// nodes have their InternalIP on the VIPs' network. Each step names the pods that must answer, and
// fails unless kube-proxy and the VIP both agree with it for every client.
func TestKubeProxy(t *testing.T) {
	nodes := cluster.Defaults(*labName)
	nodes.Pods = []cluster.PodNetwork{cluster.PodNetwork(*comparedNetwork)}
	s := newSuite(t, nodes, serviceRange, throughDirectors)
	s.labelDirector2(t, new("true"))
	s.awaitPair(t)
	c := newComparison(t, s)
	steps := []struct {
		name string
		run  func(*testing.T)
	}{
		{"ready pods", c.readyPods},
		{"session affinity", c.sessionAffinity},
		{"many ports", c.manyPorts},
		{"a port that kube-proxy does not serve", c.unservedPort},
		{"unready pods", c.unreadyPods},
		{"terminating pods", c.terminatingPods},
	}
	for _, step := range steps {
		if !t.Run(step.name, step.run) {
			s.dumpPods(t)
		}
	}
	if t.Failed() {
		s.dumpNodes(t)
	}
}

// comparison is the cluster with the Services and clients that are compared.
type comparison struct {
	*suite

	services []comparedService
	clients  []serviceClient
}

var bothKinds = []string{"cni", "host"}

func newComparison(t *testing.T, s *suite) *comparison {
	c := &comparison{suite: s, services: comparedServices(), clients: []serviceClient{outsideClient(cluster.Client), outsideClient(cluster.Far)}}
	pods := comparedPods()
	s.startPods(t, pods...)
	s.setReady(t, corev1.ConditionTrue, podNames(bothKinds, clusterNodes...)...)
	manual := pods[slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return pod.Name == "client-"+director2 })]
	s.mustCreate(t, manualSlice("manual-host", rs1, 80, nil))
	s.mustCreate(t, manualSlice("manual-pod", manual.Status.PodIP, cniPort, &corev1.ObjectReference{Kind: "Pod", Name: manual.Name}))
	for _, service := range c.services {
		s.mustCreate(t, service.Service)
	}
	for _, service := range c.services {
		s.awaitAddress(t, service.Service)
	}
	for _, node := range clusterNodes {
		c.clients = append(c.clients, s.nodeClients(t, node)...)
	}
	return c
}

// expected returns the valid answers for a Service while the pods on nodes accept new connections.
func (c comparedService) expected(nodes []string) []string {
	switch {
	case c.fixedAnswer != "":
		return []string{c.fixedAnswer}
	case len(nodes) == 0:
		return []string{noAnswer}
	default:
		return slices.Sorted(slices.Values(podNames(c.kinds, nodes...)))
	}
}

// differences requests every Service from one client, through kube-proxy and through the VIP.
func (c *comparison) differences(t *testing.T, from serviceClient, nodes []string) []string {
	type target struct {
		service comparedService
		vip     bool
	}
	var urls []string
	var targets []target
	for _, service := range c.services {
		// Two rounds of the scheduler let an external client reach every pod.
		want, rounds := service.expected(nodes), min(2, len(nodes)+1)
		for range rounds * len(want) {
			urls, targets = append(urls, vipOf(service.Service)), append(targets, target{service, true})
		}
		// With externalTrafficPolicy Local only the nodes of these pods serve the node port.
		for _, node := range append(slices.Clone(nodes), director2)[:max(1, len(nodes))] {
			urls, targets = append(urls, c.proxyAddress(from, service.Service, node)), append(targets, target{service, false})
		}
	}
	answers, err := c.request(t.Context(), from, urls)
	if err != nil {
		return []string{err.Error()}
	}
	var found []string
	for _, service := range c.services {
		got := map[bool][]string{}
		for i, to := range targets {
			if to.service.Service == service.Service && !slices.Contains(got[to.vip], answers[i]) {
				got[to.vip] = append(got[to.vip], answers[i])
			}
		}
		want := service.expected(nodes)
		unexpected := func(answer string) bool { return !slices.Contains(want, answer) }
		incomplete := from.outside && service.fixedAnswer == "" && len(got[true]) < len(want)
		if slices.ContainsFunc(got[true], unexpected) || slices.ContainsFunc(got[false], unexpected) || incomplete {
			found = append(found, fmt.Sprintf("%s, Service %s: the VIP gives %v, kube-proxy %v, want %v", from.name, service.Name, got[true], got[false], want))
		}
	}
	return found
}

// compare waits until every client reaches exactly the pods on nodes. Clients take turns, so that
// none consumes another's share of the scheduler's rounds.
func (c *comparison) compare(t *testing.T, nodes ...string) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for _, from := range c.clients {
		found := c.differences(t, from, nodes)
		for len(found) > 0 && time.Now().Before(deadline) {
			pause(t, time.Second)
			found = c.differences(t, from, nodes)
		}
		for _, difference := range found {
			t.Error(difference)
		}
	}
	c.compareDatagrams(t, nodes)
}

// compareDatagrams does the same for the UDP port of the first Service.
func (c *comparison) compareDatagrams(t *testing.T, nodes []string) {
	t.Helper()
	if len(nodes) == 0 {
		return
	}
	service := c.services[0].DeepCopy()
	service.Spec.Ports = service.Spec.Ports[1:]
	want := c.services[0].expected(nodes)
	for _, address := range []string{vipOf(service), c.proxyAddress(c.clients[0], service, worker)} {
		sum := (&load.SerialClient{Address: address, Network: "udp", Dial: c.lab.Dial(cluster.Client), Timeout: 5 * time.Second}).Send(t.Context(), 6)
		got := slices.Sorted(maps.Keys(sum.PerServer))
		if sum.Failed > 0 || slices.ContainsFunc(got, func(pod string) bool { return !slices.Contains(want, pod) }) {
			t.Errorf("datagrams to %s: answers from %v and %d lost, want %v", address, got, sum.Failed, want)
		}
	}
}

// wantCondition waits until the readiness condition of every Service with a selector has the
// status.
func (c *comparison) wantCondition(t *testing.T, status metav1.ConditionStatus) {
	t.Helper()
	for _, service := range c.services {
		await(t, time.Minute, func() string {
			if err := c.api.Get(t.Context(), client.ObjectKeyFromObject(service), service.Service); err != nil {
				return err.Error()
			}
			if service.fixedAnswer != "" || meta.IsStatusConditionPresentAndEqual(service.Status.Conditions, v1alpha1.ConditionServiceReady, status) {
				return ""
			}
			return fmt.Sprintf("Service %s has the conditions %+v, want %s=%s", service.Name, service.Status.Conditions, v1alpha1.ConditionServiceReady, status)
		})
	}
}

// hold opens connections to every pod through each VIP, and one through kube-proxy. The returned
// function fails the test unless all of them still reach the same pods.
func (c *comparison) hold(t *testing.T) (check func(when string)) {
	t.Helper()
	open := map[string]*load.Held{}
	for _, service := range c.services {
		for way, address := range map[string]string{"the VIP": vipOf(service.Service), "kube-proxy": c.proxyAddress(c.clients[0], service.Service, worker)} {
			conns, err := load.Hold(t.Context(), load.Options{Address: address, Dial: c.lab.Dial(cluster.Client)}, len(service.expected(clusterNodes)))
			if err != nil {
				t.Errorf("Service %s through %s: %v", service.Name, way, err)
				continue
			}
			t.Cleanup(func() { _ = conns.Close() })
			open["Service "+service.Name+" through "+way] = conns
		}
	}
	return func(when string) {
		t.Helper()
		var checks sync.WaitGroup
		for name, conns := range open {
			checks.Go(func() {
				before := slices.Clone(conns.Servers)
				if lost := conns.Probe(slowResponse); len(lost) > 0 || !slices.Equal(before, conns.Servers) {
					t.Errorf("%s, %s: open connections to %q now reach %q: %v", name, when, before, conns.Servers, lost)
				}
			})
		}
		checks.Wait()
	}
}

func (c *comparison) readyPods(t *testing.T) {
	c.compare(t, clusterNodes...)
	if vipOf(c.services[0].Service) != strings.Replace(vipOf(c.services[3].Service), ":81", ":80", 1) {
		t.Errorf("Services with the same share key have %s and %s, want one IP address", vipOf(c.services[0].Service), vipOf(c.services[3].Service))
	}
	// The documented difference: pods see the client's address under both traffic policies.
	for _, service := range c.services {
		if service.fixedAnswer != "" {
			continue
		}
		seen, err := c.request(t.Context(), c.clients[0], slices.Repeat([]string{vipOf(service.Service) + "/client"}, len(service.expected(clusterNodes))))
		if got := slices.Compact(seen); !slices.Equal(got, []string{"192.168.11.10"}) {
			t.Errorf("the pods of Service %s see the client as %v (%v)", service.Name, got, err)
		}
	}
	c.wantCondition(t, metav1.ConditionTrue)
}

func (c *comparison) unreadyPods(t *testing.T) {
	check := c.hold(t)
	defer c.setReady(t, corev1.ConditionTrue, podNames(bothKinds, clusterNodes...)...)
	c.setReady(t, corev1.ConditionFalse, podNames(bothKinds, director1, worker)...)
	c.compare(t, director2)
	c.wantRulesListable(t)
	check("while two nodes' pods are not ready")
	c.setReady(t, corev1.ConditionFalse, podNames(bothKinds, director2)...)
	c.compare(t)
	check("while no pod is ready")
	c.wantCondition(t, metav1.ConditionFalse)
}

func (c *comparison) terminatingPods(t *testing.T) {
	c.compare(t, clusterNodes...)
	check := c.hold(t)
	c.terminate(t, podNames(bothKinds, director2, worker)...)
	drained := time.Now().Add(40 * time.Second) // longer than the default drain.timeout
	c.compare(t, director1)
	pause(t, time.Until(drained))
	check("while two nodes' pods terminate")
	c.terminate(t, podNames(bothKinds, director1)...)
	c.compare(t, clusterNodes...)
	check("while all pods terminate")
}

// sessionAffinity scales a Service from one pod to three on the same node.
func (c *comparison) sessionAffinity(t *testing.T) {
	names := []string{"sticky-1", "sticky-2", "sticky-3"}
	c.startPods(t, gatedPod("sticky", names[0], worker, cniPort), gatedPod("sticky", names[1], worker, cniPort), gatedPod("sticky", names[2], worker, cniPort))
	c.setReady(t, corev1.ConditionTrue, names[0])
	service := loadBalancer("sticky", 80, intstr.FromInt32(cniPort), map[string]string{"kind": "sticky"})
	service.Spec.SessionAffinity = corev1.ServiceAffinityClientIP
	service.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8", "192.168.0.0/16"}
	c.mustCreate(t, service)
	server := "sticky-" + strings.ReplaceAll(c.awaitAddress(t, service), ".", "-")
	answers := func(from serviceClient) string {
		vip, proxy := vipOf(service), c.proxyAddress(from, service, worker)
		got, err := c.request(t.Context(), from, []string{vip, vip, proxy, proxy})
		if err != nil || !slices.Equal(got, slices.Repeat(names[:1], len(got))) {
			return fmt.Sprintf("%s gets %v (%v), twice from the VIP and twice from kube-proxy, want %s", from.name, got, err, names[0])
		}
		return ""
	}
	for _, from := range c.clients {
		await(t, time.Minute, func() string { return answers(from) })
	}
	c.setReady(t, corev1.ConditionTrue, names[1:]...)
	c.awaitPods(t, server, int32(len(names)))
	for _, from := range c.clients {
		if moved := answers(from); moved != "" {
			t.Error(moved)
		}
	}
}

// manyPorts uses the port range of a passive FTP server. Port 80 sorts last as a string.
func (c *comparison) manyPorts(t *testing.T) {
	service := loadBalancer("ftp", 80, intstr.FromInt32(cniPort), map[string]string{"kind": "client"})
	service.Spec.AllocateLoadBalancerNodePorts, service.Spec.PublishNotReadyAddresses = new(false), true
	for port := int32(50000); port <= 50101; port++ {
		service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: fmt.Sprintf("data-%d", port), Port: port, TargetPort: intstr.FromInt32(cniPort)})
	}
	// kube-proxy's iptables mode is too slow for this many ports on an emulated node, and is not
	// compared.
	service.Labels = map[string]string{"service.kubernetes.io/service-proxy-name": "none"}
	c.mustCreate(t, service)
	defer func() {
		if err := c.api.Delete(t.Context(), service); err != nil {
			t.Error(err)
		}
	}()
	await(t, time.Minute, func() string {
		if err := c.api.Get(t.Context(), client.ObjectKeyFromObject(service), service); err != nil || len(service.Status.LoadBalancer.Ingress) == 0 {
			return fmt.Sprintf("the Service has no address (%v): %+v", err, service.Status)
		}
		vip := service.Status.LoadBalancer.Ingress[0].IP
		got, err := c.request(t.Context(), c.clients[0], []string{vip + ":80", vip + ":50000", vip + ":50101"})
		if err != nil || slices.Contains(got, noAnswer) {
			return fmt.Sprintf("the ports 80, 50000 and 50101 answer %v (%v)", got, err)
		}
		return ""
	})
}

// unservedPort leaves the kubelet's port to kube-proxy, which has no rule for it. The VIP is a local
// address of the director, and must not lead to the kubelet there.
func (c *comparison) unservedPort(t *testing.T) {
	const kubeletPort = 10250
	service := loadBalancer("unserved", kubeletPort, intstr.FromInt32(cniPort), map[string]string{"kind": "cni"})
	service.Labels = map[string]string{"service.kubernetes.io/service-proxy-name": "none"}
	service.Annotations = map[string]string{v1alpha1.AnnotationForwardingMethod: string(v1alpha1.ForwardingMethodClusterProxy)}
	c.mustCreate(t, service)
	c.awaitAddress(t, service)
	// The kubelet answers plain HTTP with an error page.
	got, err := c.request(t.Context(), c.clients[0], []string{fmt.Sprintf("192.168.11.21:%d", kubeletPort), vipOf(service)})
	if err != nil || got[0] == noAnswer || got[1] != noAnswer {
		t.Errorf("the node's address and the VIP answer %q (%v), want only the former to answer", got, err)
	}
}

// wantRulesListable runs the nft command, which aborts on some rules that the kernel accepts. That
// would break firewalld and kube-proxy's nftables mode on the node.
func (c *comparison) wantRulesListable(t *testing.T) {
	t.Helper()
	for _, node := range []string{director1, worker} {
		if _, err := c.lab.Output(t.Context(), node, "sh", "-c", "nft list ruleset inet > /tmp/rules && nft --json list ruleset inet > /dev/null"); err != nil {
			t.Error(err)
		}
	}
}
