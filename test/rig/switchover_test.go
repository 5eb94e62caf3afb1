//go:build rig

package rig

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// primaryCheck passes while a pod listens on port 81, which stands for Patroni's /primary.
	primaryCheck = "healthChecks: [{type: HTTP, port: 81, interval: 1s, failureThreshold: 1, successThreshold: 1}]"
	// demotionBound is the check's interval and timeout, and a second for the kernel.
	demotionBound = 3 * time.Second
	// These networks contain the addresses of all pods.
	databasePods4, databasePods6 = "10.244.0.0/16", "fd00::10:244:0:0/96"
)

// TestSwitchover moves the role of primary between two pods of a dual-stack Service that sets only a health check.
func TestSwitchover(t *testing.T) {
	rigtest.Long(t)
	t.Run("with BGP", func(t *testing.T) {
		site := newBGPSite(t, 1, func(spec *v1alpha1.DirectorPoolSpec) { spec.BGP.Peers[0].BFD, spec.BGP.Withdraw = nil, "" })
		rigtest.StartBIRD(t, network.Router, strings.Replace(rigtest.GuideExample(t, "bird"), "  bfd;\n", "", 1))
		s := newDatabaseSite(t, site.Rig, site.Directors[0], v1alpha1.SchedulerMaglevHashing, "203.0.113.1", "2001:db8:113::1")
		for i, vip := range s.vips {
			// The worker has no default route on the LAN.
			ipOn(t, network.Worker(1).Name, "route add "+vip+" via "+[]string{"192.168.11.1", "fd00:11::1"}[i])
			awaitNextHops(t, vip, site.Directors[0])
		}
		s.switchOver(t, "db-a", "db-b")
		s.switchOver(t, "db-b", "db-a")
	})
	t.Run("without BGP", func(t *testing.T) {
		r := rigtest.New(t, allowServices)
		s := newDatabaseSite(t, r, r.AddDirector(t), v1alpha1.SchedulerWeightedRoundRobin, "192.168.11.201", "fd00:11::201")
		s.switchOver(t, "db-a", "db-b")
		s.switchOver(t, "db-b", "db-a")
		s.blockProbes(t, "db-a")
	})
}

// databaseSite has the pod db-a on a worker, and db-b on the director. Both nodes also have a client pod.
type databaseSite struct {
	*rigtest.Rig
	// vips has the IPv4 address, and then the IPv6 address.
	vips    []string
	clients []string
	primary *network.Process
}

func newDatabaseSite(t *testing.T, r *rigtest.Rig, director *rigtest.Node, scheduler v1alpha1.Scheduler, vips ...string) *databaseSite {
	worker := r.AddNode(t, network.Worker(1), nil)
	worker.Manager.Start(t)
	s := &databaseSite{Rig: r, vips: vips, clients: []string{network.Far}}
	service := &corev1.Service{
		Namespace: "default", Name: "db", Annotations: map[string]string{
			v1alpha1.AnnotationAddresses: strings.Join(vips, ","), v1alpha1.AnnotationBalancing: primaryCheck,
		},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "db"}, Ports: []corev1.ServicePort{{Port: 80}},
			ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal, IPFamilyPolicy: new(corev1.IPFamilyPolicyRequireDualStack),
		},
	}
	var pods []*corev1.Pod
	for name, node := range map[string]*rigtest.Node{"db-a": worker, "db-b": director} {
		node.Agent.Start(t)
		pod := node.AddDualStackPod(t, name, service.Spec.Selector)
		pods = append(pods, pod)
		if node == worker {
			ipOn(t, director.Name, "route add "+pod.Status.PodIP+" via "+worker.IP(),
				"route add "+pod.Status.PodIPs[1].IP+" via fd00:11::"+hostPart(worker))
		}
		addTable(t, node.Name, "plugin", fmt.Sprintf("type nat hook postrouting priority srcnat; "+
			"ip saddr %s ip daddr != %[1]s masquerade; ip6 saddr %s ip6 daddr != %[2]s masquerade", databasePods4, databasePods6))
		// As with IPv4, the agent's probes then come from the pod network, and those of a director on another node do not.
		ipOn(t, node.Name, "address add fd00::10:244:"+hostPart(node)+":1/128 dev veth1 nodad")
		s.clients = append(s.clients, node.Name, node.AddDualStackPod(t, "beside-"+name, nil).Name)
	}
	s.primary = rigtest.Respond(t, "db-a", ":81")
	s.createSlices(t, pods)
	r.Create(t, service)
	s.awaitService(t, service, scheduler)
	return s
}

func (s *databaseSite) createSlices(t *testing.T, pods []*corev1.Pod) {
	for i, family := range []discoveryv1.AddressType{discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6} {
		slice := &discoveryv1.EndpointSlice{
			Namespace: "default", Name: fmt.Sprint("db-", i), Labels: map[string]string{discoveryv1.LabelServiceName: "db"},
			AddressType: family, Ports: []discoveryv1.EndpointPort{{Port: new(int32(80))}},
		}
		for _, pod := range pods {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
				Addresses: []string{pod.Status.PodIPs[i].IP}, NodeName: &pod.Spec.NodeName,
				TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
			})
		}
		s.Create(t, slice)
	}
}

func (s *databaseSite) awaitService(t *testing.T, service *corev1.Service, scheduler v1alpha1.Scheduler) {
	proxied := func(i corev1.LoadBalancerIngress) bool { return *i.IPMode != corev1.LoadBalancerIPModeProxy }
	rigtest.Eventually(t, 2*time.Minute, func() error {
		rigtest.Must(t, s.API.Get(t.Context(), client.ObjectKeyFromObject(service), service))
		if ingress := service.Status.LoadBalancer.Ingress; len(ingress) != len(s.vips) || slices.ContainsFunc(ingress, proxied) {
			return fmt.Errorf("the Service's status is %+v, want two addresses that kube-proxy ignores", service.Status)
		}
		return nil
	})
	for _, vip := range s.vips {
		name := "db-" + strings.NewReplacer(".", "-", ":", "-").Replace(netip.MustParseAddr(vip).StringExpanded())
		s.AwaitCondition(t, name, v1alpha1.ConditionReady, v1alpha1.ReasonReady)
		if got := s.VirtualServer(t, name).Spec.Scheduler; got != scheduler {
			t.Fatalf("the scheduler of %s is %s, want %s", vip, got, scheduler)
		}
	}
	time.Sleep(demotionBound) // The agents run their own checks.
}

// databaseClient is a host that uses one of the VIPs.
type databaseClient struct{ host, vip string }

func (c databaseClient) String() string { return c.host + " (to " + c.vip + ")" }

// connect opens a connection from each host to each VIP, and omits those that fail. The families connect at the
// same time, so that their timeouts do not add up.
func (s *databaseSite) connect(t *testing.T) map[databaseClient]*load.Held {
	connections := map[databaseClient]*load.Held{}
	for _, host := range s.clients {
		ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
		opened := make([]*load.Held, len(s.vips))
		var attempts sync.WaitGroup
		for i, vip := range s.vips {
			attempts.Go(func() {
				if held, err := load.Hold(ctx, load.Options{Address: rigtest.HTTP(vip), Dial: network.Dial(host)}, 1); err == nil {
					opened[i] = held
					t.Cleanup(func() { _ = held.Close() })
				}
			})
		}
		attempts.Wait()
		cancel()
		for i, held := range opened {
			if held != nil {
				connections[databaseClient{host, s.vips[i]}] = held
			}
		}
	}
	return connections
}

func (s *databaseSite) connectTo(t *testing.T, primary string) map[databaseClient]*load.Held {
	t.Helper()
	connections := s.connect(t)
	for _, host := range s.clients {
		for _, vip := range s.vips {
			c := databaseClient{host, vip}
			if held := connections[c]; held == nil {
				t.Errorf("%s cannot connect to the primary %s", c, primary)
			} else if held.Servers[0] != primary {
				t.Errorf("%s reaches %s, want the primary %s", c, held.Servers[0], primary)
			}
		}
	}
	return connections
}

func (s *databaseSite) switchOver(t *testing.T, from, to string) {
	t.Logf("Switching from %s to %s", from, to)
	old := s.connectTo(t, from)
	// The pod's agent notices the demotion before a director on another node does, and clients reconnect in between.
	addTable(t, from, "demotion", fmt.Sprintf("type filter hook input priority 0; ip saddr %s tcp dport 81 reject with tcp reset; "+
		"ip6 saddr %s tcp dport 81 reject with tcp reset", databasePods4, databasePods6))
	time.Sleep(demotionBound)
	reconnected := s.connect(t)
	rigtest.Terminate(t, s.primary, syscall.SIGKILL)
	rigtest.Sh(t, from, "nft flush table inet demotion")
	time.Sleep(demotionBound)
	for host, held := range s.connect(t) {
		t.Errorf("without a primary, %s reaches %s", host, held.Servers[0])
	}

	s.primary = rigtest.Respond(t, to, ":81")
	time.Sleep(demotionBound)
	for kind, connections := range map[string]map[databaseClient]*load.Held{"old": old, "reopened": reconnected} {
		for host, held := range connections {
			if failures := held.Probe(2 * time.Second); len(failures) == 0 {
				t.Errorf("%s still answers the %s connection of %s", held.Servers[0], kind, host)
			} else if !strings.Contains(failures[0].Error(), "reset") {
				t.Errorf("the %s connection of %s ends with %v, want a reset", kind, host, failures[0])
			}
		}
	}
	s.connectTo(t, to)
}

// blockProbes lets a firewall in the primary play a NetworkPolicy.
func (s *databaseSite) blockProbes(t *testing.T, primary string) {
	rigtest.Must(t, s.API.DeleteAllOf(t.Context(), &corev1.Event{}, client.InNamespace("default")))
	addTable(t, primary, "restricted", "type filter hook input priority 0; tcp dport 81 drop")
	rigtest.Eventually(t, time.Minute, func() error {
		var events corev1.EventList
		rigtest.Must(t, s.API.List(t.Context(), &events, client.MatchingFields{"involvedObject.kind": "Service"}))
		if !slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
			return strings.Contains(e.Message, "NetworkPolicy") && strings.Contains(e.Message, "Overrule")
		}) {
			return fmt.Errorf("none of the Service's %d events names a NetworkPolicy and Overrule", len(events.Items))
		}
		return nil
	})
}
