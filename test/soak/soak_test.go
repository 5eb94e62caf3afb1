//go:build rig

package soak

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/growth"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	warmUpRounds, rounds = 1, 3
	steadyVIP            = "192.168.11.200"
	// restTime lets removed servers and VIPs linger for their minute. It also includes a garbage collection without
	// traffic, because Go forces one every two minutes.
	restTime = 130 * time.Second
)

func TestMain(m *testing.M) { rigtest.Main(m, rigtest.Options{VirtualTime: true}) }

// site is a pair of directors and a worker. No process restarts, because it would lose its history.
type site struct {
	*rigtest.Rig

	worker *rigtest.Node
}

func TestTrafficAndTakeovers(t *testing.T) {
	s := site{Rig: rigtest.New(t, objects.AllowEgress)}
	s.PatchPool(t, `{"spec":{"election":{"preemption":{"delay":"5s"}}}}`)
	s.AwaitHolder(t, s.AddDirector(t))
	s.AddDirector(t)
	s.worker = s.AddNode(t, network.Worker(1), nil)
	s.worker.Agent.Start(t)
	rigtest.Respond(t, network.Far, ":80")
	s.Serve(t, rigtest.Web("steady", steadyVIP))

	var early growth.Sample
	for n := 1; n <= warmUpRounds+rounds; n++ {
		if !t.Run(fmt.Sprint("round ", n), func(t *testing.T) { s.round(t, n) }) {
			return
		}
		if n == warmUpRounds {
			time.Sleep(restTime)
			early = s.sample(t)
		}
	}
	growth.WantNone(t, early, 2*restTime, func() growth.Sample { return s.sample(t) })
}

// round serves new VIPs, pods and a new host through a takeover and a handover. Its cleanups delete them.
func (s site) round(t *testing.T, n int) {
	hostVIP, hostVIP6, podVIP := fmt.Sprint("192.168.11.", 200+n), fmt.Sprint("fd00:11::", 200+n), fmt.Sprint("192.168.11.", 210+n)
	name := fmt.Sprint("app", n)
	labels := map[string]string{"app": name}
	pod := s.addPod(t, name+"-a", labels)
	s.addPod(t, name+"-b", labels)
	host := addHost(t, n, hostVIP)
	s.Serve(t,
		rigtest.Web(name+"-hosts", hostVIP, func(spec *v1alpha1.VirtualServerSpec) {
			spec.RealServers[1].Address = v1alpha1.IPAddress(host.IP())
			spec.HealthChecks = nil
		}),
		rigtest.Web(name+"-sticky", hostVIP6, func(spec *v1alpha1.VirtualServerSpec) {
			spec.Persistence = &v1alpha1.Persistence{Timeout: metav1.Duration{Duration: time.Minute}}
		}),
		rigtest.Web(name+"-pods", podVIP, func(spec *v1alpha1.VirtualServerSpec) {
			spec.RealServers, spec.PodSelector, spec.Egress = nil, &metav1.LabelSelector{MatchLabels: labels}, &v1alpha1.Egress{}
			spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
		}))
	s.AwaitCondition(t, name+"-pods", v1alpha1.ConditionEgressReady, v1alpha1.ReasonReady)
	s.AwaitCandidates(t)

	var stops []func() load.Summary
	send := func(from, protocol, to string) {
		stops = append(stops, rigtest.Traffic(t, from, load.Options{Network: protocol, Address: rigtest.HTTP(to), Rate: 5}))
	}
	for _, vip := range []string{steadyVIP, hostVIP, hostVIP6, podVIP} {
		send(network.Client, "tcp", vip)
	}
	send(network.Client, "udp", podVIP)
	send(pod.Name, "tcp", "192.168.12.10")
	s.Hold(t, rigtest.HTTP(podVIP), 5)
	time.Sleep(3 * time.Second)

	first, second := s.Directors[0], s.Directors[1]
	// The host has no health check, so only passive detection can remove it.
	rigtest.Sh(t, host.Name, "nft 'table ip refusal { chain in { type filter hook input priority 0; tcp dport 80 reject with tcp reset; }; }'")
	first.AwaitRealServers(t, hostVIP, 1)

	heal := first.Cut(t, network.All)
	s.AwaitHolder(t, second)
	wantAnswers(t, steadyVIP, hostVIP6, podVIP)
	heal()
	s.AwaitCandidates(t)
	second.Cordon(t, true)
	s.AwaitHolder(t, first)
	second.Cordon(t, false)
	wantAnswers(t, steadyVIP, hostVIP6, podVIP)
	for _, stop := range stops {
		if sum := stop(); sum.Failed == sum.Requests {
			t.Errorf("no request was answered: %v", sum.Errors)
		}
	}
}

func wantAnswers(t *testing.T, vips ...string) {
	t.Helper()
	for _, vip := range vips {
		if sum := rigtest.Requests(t, rigtest.HTTP(vip), 3); sum.Failed > 0 {
			t.Errorf("%d requests to %s failed: %v", sum.Failed, vip, sum.Errors)
		}
	}
}

// addPod adds a pod with a new address to the worker, until the test ends.
func (s site) addPod(t *testing.T, name string, labels map[string]string) (pod *corev1.Pod) {
	t.Helper()
	pod = s.worker.AddPod(t, name, labels)
	t.Cleanup(func() {
		rigtest.Must(t, s.API.Delete(context.Background(), pod, client.GracePeriodSeconds(0)))
		rigtest.Sh(t, name, "ip link delete eth0")
	})
	return pod
}

// addHost adds a real server with a new address.
func addHost(t *testing.T, n int, vip string) network.Host {
	t.Helper()
	host := network.Plain(fmt.Sprint("host", n), 140+n)
	host.Sysctls = []string{"net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2"}
	rigtest.Must(t, network.Add(t.Context(), host))
	rigtest.AddVIP(t, host.Name, vip)
	rigtest.Respond(t, host.Name, ":80")
	return host
}

func (s site) sample(t *testing.T) growth.Sample {
	t.Helper()
	sample := growth.Sample{}
	first, second := s.Directors[0], s.Directors[1]
	for node, daemon := range map[*rigtest.Node]*rigtest.Daemon{first: first.Director, second: second.Director, s.worker: s.worker.Agent} {
		sample.AddProcess(t, node.Name, daemon)
		sample.AddHeap(t, node.Name, daemon)
		sample.AddHost(t, node.Name, node.Name)
		sample.AddIPVS(t, node.Name, node.Name)
	}
	return sample
}
