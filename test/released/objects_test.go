//go:build envtest

package main

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// node is the node name in the objects below, which set every field of the first release.
const node = "node-a"

func virtualServer() *v1alpha1.VirtualServer {
	weight := int32(2)
	return &v1alpha1.VirtualServer{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "everything"},
		Spec: v1alpha1.VirtualServerSpec{
			DirectorPoolName: "everything",
			Addresses:        []v1alpha1.IPAddress{"192.168.11.209"},
			Ports:            []v1alpha1.Port{{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP}},
			Scheduler:        v1alpha1.SchedulerSourceHashing,
			SchedulerFlags:   []v1alpha1.SchedulerFlag{v1alpha1.SchedulerFlagPort, v1alpha1.SchedulerFlagFallback},
			ForwardingMethod: v1alpha1.ForwardingMethodDR,
			Persistence:      &v1alpha1.Persistence{Timeout: seconds(600), IPv4PrefixLength: 24, IPv6PrefixLength: 64},
			RealServers:      []v1alpha1.RealServer{{Address: "192.168.11.135", Weight: &weight, State: v1alpha1.RealServerDrained}},
			PodSelector:      &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}},
			ServiceName:      "web",
			HealthChecks: []v1alpha1.HealthCheck{{
				Name: "web", Type: v1alpha1.HealthCheckTCP, Port: 80, Interval: seconds(2), Timeout: seconds(1),
				FailureThreshold: 3, SuccessThreshold: 2, RetryInterval: seconds(1), InitialState: v1alpha1.InitialStateUp,
			}},
			OnFailure:   v1alpha1.OnFailureQuiesce,
			Quorum:      &v1alpha1.Quorum{MinimumWeight: intstr.FromString("50%"), Hysteresis: 1},
			SorryServer: &v1alpha1.SorryServer{Address: "192.168.11.150"},
			Drain:       &v1alpha1.Drain{Timeout: duration(30)},
			SlowStart:   &v1alpha1.SlowStart{Duration: seconds(20)},
		},
		Status: v1alpha1.VirtualServerStatus{
			Conditions:         []metav1.Condition{condition(v1alpha1.ConditionReady, v1alpha1.ReasonReady)},
			ObservedGeneration: 1,
			Addresses:          []v1alpha1.AddressStatus{{Address: "192.168.11.209", Group: 1, Director: node}},
			RealServerCounts:   &v1alpha1.RealServerCounts{Total: 3, Ready: 1, Draining: 1, ReadyWeight: 2},
			RealServers: []v1alpha1.RealServerStatus{{
				Address: "192.168.11.135", Port: 80, Weight: 2, State: v1alpha1.ObservedDraining, Reason: "drained", Since: then(), Pod: "web-1",
			}},
			Display: &v1alpha1.VirtualServerDisplay{Addresses: "192.168.11.209", Ports: "80/TCP", RealServers: "1/3", Directors: node},
		},
	}
}

func directorPool() *v1alpha1.DirectorPool {
	priority, id := int32(100), int32(7)
	return &v1alpha1.DirectorPool{
		ObjectMeta: metav1.ObjectMeta{Name: "everything"},
		Spec: v1alpha1.DirectorPoolSpec{
			NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"lvs-operator.io/director": "true"}},
			Interface:    &v1alpha1.Interface{Name: "eth1"},
			Allow: []v1alpha1.AllowRule{{
				Addresses: []v1alpha1.AddressRange{"192.168.11.200-192.168.11.220"}, RealServers: []v1alpha1.AddressRange{"192.168.11.0/24"},
				NamespaceSelector: metav1.LabelSelector{MatchLabels: map[string]string{"team": "web"}},
			}},
			Election: v1alpha1.Election{
				Groups: 2, LeaseDuration: seconds(3),
				Priorities: []v1alpha1.NodePriority{{NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "a"}}, Priority: &priority}},
				Preemption: v1alpha1.Preemption{Policy: v1alpha1.PreemptNever, Delay: duration(30)},
			},
			ConnectionSync: v1alpha1.ConnectionSync{
				Mode: v1alpha1.ConnectionSyncEnabled, SyncID: &id, Interface: &v1alpha1.Interface{Name: "eth2"}, Port: 8849, Group: "224.0.0.82",
			},
			Announcement: v1alpha1.Announcement{RefreshInterval: seconds(60)},
			Gossip:       v1alpha1.Gossip{Port: 7956, ProbeInterval: metav1.Duration{Duration: 100 * time.Millisecond}},
			IPVS:         v1alpha1.IPVSSettings{TCPTimeout: seconds(900), TCPFinTimeout: seconds(120), UDPTimeout: seconds(300)},
			Guard:        v1alpha1.GuardEnabled,
		},
	}
}

func reportingDirector() *v1alpha1.Director {
	return &v1alpha1.Director{
		ObjectMeta: metav1.ObjectMeta{Name: node},
		Spec:       v1alpha1.DirectorSpec{NodeName: node, DirectorPoolName: "everything"},
		Status: v1alpha1.DirectorStatus{
			Conditions: []metav1.Condition{condition(v1alpha1.ConditionAlive, v1alpha1.ReasonAlive)},
			Address:    "192.168.11.31", IPv6Address: "fd00:11::31", SyncAddress: "10.1.0.31", Interface: "eth1", MAC: "02:00:00:00:00:31",
			KernelVersion: "6.1.0-37-amd64", Schedulers: []string{"rr", "wrr"}, ConnectionTableSize: 4096,
			Groups: []v1alpha1.GroupStatus{{Group: 1, Epoch: 4, Since: then()}},
			Counts: &v1alpha1.DirectorCounts{VirtualIPs: 1, Services: 2, Destinations: 3},
			LastTransition: &v1alpha1.DirectorTransition{
				Reason: "took over", Time: then(), Gap: &metav1.Duration{Duration: 300 * time.Millisecond},
			},
			Display: &v1alpha1.DirectorDisplay{Active: "1/2 groups"},
		},
	}
}

func realServerNode() *v1alpha1.RealServerNode {
	return &v1alpha1.RealServerNode{
		ObjectMeta: metav1.ObjectMeta{Name: node},
		Spec:       v1alpha1.RealServerNodeSpec{NodeName: node},
		Status: v1alpha1.RealServerNodeStatus{
			Conditions: []metav1.Condition{condition(v1alpha1.ConditionReady, v1alpha1.ReasonReady)},
			Pods: []v1alpha1.PreparedPod{{
				UID: "u1", Namespace: "default", Name: "web-1", Sandbox: "8f0c", PodAddresses: []string{"192.168.11.135"},
				Addresses: []string{"192.168.11.209"}, Problem: "waits for 192.168.11.210",
			}},
			Counts: &v1alpha1.RealServerNodeCounts{Pods: 1, Prepared: 0},
		},
	}
}

func condition(kind, reason string) metav1.Condition {
	return metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: reason, Message: "all is well", ObservedGeneration: 1, LastTransitionTime: then()}
}

func seconds(n int) metav1.Duration { return metav1.Duration{Duration: time.Duration(n) * time.Second} }

func duration(n int) *metav1.Duration { d := seconds(n); return &d }

func then() metav1.Time { return metav1.Unix(1_700_000_000, 0) }
