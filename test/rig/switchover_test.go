//go:build rig

package rig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
)

// TestSwitchover moves the role of primary between two pods of a Service that sets only a health check.
func TestSwitchover(t *testing.T) {
	rigtest.Long(t)
	t.Run("with BGP", func(t *testing.T) {
		site := newBGPSite(t, 1, func(spec *v1alpha1.DirectorPoolSpec) { spec.BGP.Peers[0].BFD, spec.BGP.Withdraw = nil, "" })
		rigtest.StartBIRD(t, network.Router, strings.Replace(rigtest.GuideExample(t, "bird"), "  bfd;\n", "", 1))
		s := newDatabaseSite(t, site.Rig, site.Directors[0], "203.0.113.1", v1alpha1.SchedulerMaglevHashing)
		ipOn(t, network.Worker(1).Name, "route add "+s.vip+" via 192.168.11.1") // Its default route is on the management network.
		awaitNextHops(t, s.vip, site.Directors[0])
		s.switchOver(t, "db-a", "db-b")
		s.switchOver(t, "db-b", "db-a")
	})
	t.Run("without BGP", func(t *testing.T) {
		r := rigtest.New(t, allowServices)
		s := newDatabaseSite(t, r, r.AddDirector(t), "192.168.11.201", v1alpha1.SchedulerWeightedRoundRobin)
		s.switchOver(t, "db-a", "db-b")
		s.switchOver(t, "db-b", "db-a")
		s.blockProbes(t, "db-a")
	})
}

// databaseSite has the pod db-a on a worker, and db-b on the director. Both nodes also have a client pod.
type databaseSite struct {
	*rigtest.Rig
	vip     string
	clients []string
	primary *network.Process
}

func newDatabaseSite(t *testing.T, r *rigtest.Rig, director *rigtest.Node, vip string, scheduler v1alpha1.Scheduler) *databaseSite {
	worker := r.AddNode(t, network.Worker(1), nil)
	worker.Manager.Start(t)
	s := &databaseSite{Rig: r, vip: vip, clients: []string{network.Far}}
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "db", Annotations: map[string]string{
			v1alpha1.AnnotationAddresses: vip, v1alpha1.AnnotationBalancing: primaryCheck,
		}},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "db"}, Ports: []corev1.ServicePort{{Port: 80}},
			ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
		},
	}
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "default", Name: "db", Labels: map[string]string{discoveryv1.LabelServiceName: "db"}},
		AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: new(int32(80))}},
	}
	for name, node := range map[string]*rigtest.Node{"db-a": worker, "db-b": director} {
		node.Agent.Start(t)
		pod := node.AddPod(t, name, service.Spec.Selector)
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{pod.Status.PodIP}, NodeName: &node.Name,
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		})
		if node == worker {
			ipOn(t, director.Name, "route add "+pod.Status.PodIP+" via "+worker.IP())
		}
		addTable(t, node.Name, "plugin", "type nat hook postrouting priority srcnat; ip saddr 10.244.0.0/16 ip daddr != 10.244.0.0/16 masquerade")
		s.clients = append(s.clients, node.Name, node.AddPod(t, "beside-"+name, nil).Name)
	}
	s.primary = rigtest.Respond(t, "db-a", ":81")
	r.Create(t, slice)
	r.Create(t, service)
	rigtest.Eventually(t, 2*time.Minute, func() error {
		rigtest.Must(t, r.API.Get(t.Context(), client.ObjectKeyFromObject(service), service))
		if ingress := service.Status.LoadBalancer.Ingress; len(ingress) != 1 || *ingress[0].IPMode != corev1.LoadBalancerIPModeProxy {
			return fmt.Errorf("the Service's status is %+v, want an address that kube-proxy ignores", service.Status)
		}
		return nil
	})
	name := "db-" + strings.ReplaceAll(vip, ".", "-")
	r.AwaitCondition(t, name, v1alpha1.ConditionReady, v1alpha1.ReasonReady)
	if got := r.VirtualServer(t, name).Spec.Scheduler; got != scheduler {
		t.Fatalf("the scheduler is %s, want %s", got, scheduler)
	}
	time.Sleep(demotionBound) // The agents run their own checks.
	return s
}

// connect opens a connection from each client that can.
func (s *databaseSite) connect(t *testing.T) map[string]*load.Held {
	connections := map[string]*load.Held{}
	for _, host := range s.clients {
		ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
		held, err := load.Hold(ctx, load.Options{Address: rigtest.HTTP(s.vip), Dial: network.Dial(host)}, 1)
		cancel()
		if err == nil {
			connections[host] = held
			t.Cleanup(func() { _ = held.Close() })
		}
	}
	return connections
}

func (s *databaseSite) connectTo(t *testing.T, primary string) map[string]*load.Held {
	t.Helper()
	connections := s.connect(t)
	for _, host := range s.clients {
		if held := connections[host]; held == nil {
			t.Errorf("%s cannot connect to the primary %s", host, primary)
		} else if held.Servers[0] != primary {
			t.Errorf("%s reaches %s, want the primary %s", host, held.Servers[0], primary)
		}
	}
	return connections
}

func (s *databaseSite) switchOver(t *testing.T, from, to string) {
	t.Logf("Switching from %s to %s", from, to)
	old := s.connectTo(t, from)
	// The pod's agent notices the demotion before a director on another node does, and clients reconnect in between.
	addTable(t, from, "demotion", "type filter hook input priority 0; ip saddr 10.244.0.0/16 tcp dport 81 reject with tcp reset")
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
	for kind, connections := range map[string]map[string]*load.Held{"old": old, "reopened": reconnected} {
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
