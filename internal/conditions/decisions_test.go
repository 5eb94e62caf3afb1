package conditions

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// sixPods returns two nodes with three routed pods each.
func sixPods(vs *v1alpha1.VirtualServer) plan.Snapshot {
	s := plan.Snapshot{
		Key:            netstate.Key{Addr: vip},
		Pool:           &v1alpha1.DirectorPool{Spec: v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{"0.0.0.0/0"}}}}},
		VirtualServers: []v1alpha1.VirtualServer{*vs},
		Networks:       []netip.Prefix{netip.MustParsePrefix("192.168.11.0/24")},
		Nodes:          map[string]plan.Node{},
	}
	for n := 1; n <= 2; n++ {
		name := fmt.Sprint("node-", n)
		node := plan.Node{
			Addresses: []netip.Addr{netip.MustParseAddr(fmt.Sprint("192.168.11.3", n))},
			Forwards:  map[types.NamespacedName]struct{}{{Namespace: "shop", Name: "web"}: {}},
			Pods:      map[types.UID]struct{}{},
		}
		for p := 1; p <= 3; p++ {
			id := fmt.Sprintf("web-%d-%d", n, p)
			node.Pods[types.UID(id)] = struct{}{}
			s.Pods = append(s.Pods, plan.Pod{
				Name: types.NamespacedName{Namespace: "shop", Name: id}, UID: types.UID(id), Node: name, Ready: true,
				Addresses: []netip.Addr{netip.MustParseAddr(fmt.Sprintf("10.244.%d.%d", n, p))},
			})
		}
		s.Nodes[name] = node
	}
	return s
}

func healthFrom(report func(health.Probe) health.Report) plan.Health {
	return plan.Health{
		Status:      func(p health.Probe) health.Status { return report(p).Status },
		Unconfirmed: func(p health.Probe) bool { return report(p).Unconfirmed },
		OnTrial:     func(p health.Probe) bool { return report(p).Feedback.OnTrial },
	}
}

// evaluated adds the results of plan.Evaluate to an address, as a director does.
func evaluated(address Address, state netstate.State, memory plan.Memory) Address {
	address.State, address.Draining, address.Decisions = state, memory.Draining, memory.Decisions
	address.QuorumLost = map[netstate.ServiceKey]struct{}{}
	for service, lost := range memory.QuorumLost {
		if lost {
			address.QuorumLost[service] = struct{}{}
		}
	}
	return address
}

// routedPods evaluates the plan of sixPods repeatedly.
type routedPods struct {
	vs      *v1alpha1.VirtualServer
	address Address
	memory  plan.Memory
}

func newRoutedPods(t rapid.TB, change func(*v1alpha1.VirtualServerSpec), unready ...int) *routedPods {
	vs := pods("192.168.11.200")
	vs.Spec.Ports[0].Protocol = v1alpha1.ProtocolTCP
	change(&vs.Spec)
	snapshot := sixPods(vs)
	for _, i := range unready {
		snapshot.Pods[i].Ready = false
	}
	desired, rejections := plan.For(snapshot)
	if len(rejections) > 0 || len(desired.Delivered) != 6 {
		t.Fatalf("the plan has the rejections %v and %d delivered pods", rejections, len(desired.Delivered))
	}
	return &routedPods{vs: vs, address: Address{Director: "lb-1", Programmed: true, Desired: desired}}
}

func (r *routedPods) evaluate(report func(health.Probe) health.Report, ejected ejection.Set, now time.Time) v1alpha1.VirtualServerStatus {
	known := healthFrom(report)
	known.Ejected = ejected
	var state netstate.State
	state, r.memory, _ = plan.Evaluate(r.address.Desired, netstate.Observation{State: r.address.State}, known, r.memory, now)
	r.address = evaluated(r.address, state, r.memory)
	return VirtualServer(Outcome{VirtualServer: r.vs, Now: now, Report: report, Addresses: map[netip.Addr]Address{vip: r.address}})
}

func always(report health.Report) func(health.Probe) health.Report {
	return func(health.Probe) health.Report { return report }
}

func withSlowStart(spec *v1alpha1.VirtualServerSpec) {
	spec.SlowStart = &v1alpha1.SlowStart{Duration: metav1.Duration{Duration: 5 * time.Minute}}
}

func TestPodsInSlowStartAreReady(t *testing.T) {
	r := newRoutedPods(t, withSlowStart)
	for _, elapsed := range []time.Duration{0, 150 * time.Second, 5 * time.Minute} {
		if got := r.evaluate(always(up()), nil, noon.Add(elapsed)).Display.RealServers; got != "6/6" {
			t.Errorf("after %s, the column is %s, want 6/6", elapsed, got)
		}
	}
}

func TestSuspectsAreNotBlamedOnTheQuorum(t *testing.T) {
	r := newRoutedPods(t, func(*v1alpha1.VirtualServerSpec) {})
	r.evaluate(always(up()), nil, noon)
	silent := always(health.Report{Status: health.Down, Unconfirmed: true})
	got := r.evaluate(silent, nil, noon)
	ready := meta.FindStatusCondition(got.Conditions, v1alpha1.ConditionReady)
	if got.Display.RealServers != "6/6" || ready.Status != metav1.ConditionFalse || !strings.Contains(ready.Message, "they stay in service") {
		t.Errorf("the column is %s, and Ready is %+v", got.Display.RealServers, ready)
	}
	if server := Ports(r.address, silent)[0].Servers[0]; !server.Suspect {
		t.Errorf("%+v is no suspect", server)
	}
}

func TestFloatingAddressNamesTheChosenPodOfANode(t *testing.T) {
	r := newRoutedPods(t, func(spec *v1alpha1.VirtualServerSpec) { spec.Floating = &v1alpha1.Floating{} }, 0)
	if got := r.evaluate(always(up()), nil, noon).Addresses[0].ActiveServer; got != "10.244.1.2" {
		t.Errorf("the active server is %s, want 10.244.1.2", got)
	}
	servers := Ports(r.address, always(up()))[0].Servers
	if servers[0].Spare || servers[1].Spare || !servers[2].Spare {
		t.Errorf("want an unready pod, the chosen one and a spare, got %+v", servers[:3])
	}
}

func drawPolicy(t *rapid.T, spec *v1alpha1.VirtualServerSpec) {
	switch rapid.IntRange(0, 3).Draw(t, "policy") {
	case 0:
		withSlowStart(spec)
	case 1:
		spec.Floating = &v1alpha1.Floating{}
	case 2:
		spec.Scheduler = "mh"
	}
	if rapid.Bool().Draw(t, "checked") {
		spec.HealthChecks = []v1alpha1.HealthCheck{{}}
	}
}

// The status counts exactly the servers to which Evaluate gives a weight, and their weights add up to the kernel's.
func TestStatusAgreesWithEvaluate(t *testing.T) {
	results := rapid.SampledFrom([]health.Report{{}, up(), up(), down(), {Status: health.Down, Unconfirmed: true}})
	rapid.Check(t, func(t *rapid.T) {
		r := newRoutedPods(t, func(spec *v1alpha1.VirtualServerSpec) { drawPolicy(t, spec) }, rapid.SliceOfN(rapid.IntRange(0, 5), 0, 2).Draw(t, "unready")...)
		for round := range rapid.IntRange(1, 5).Draw(t, "rounds") {
			// The index of a result is the last byte of a pod's address, or that of a node's modulo 8.
			drawn, ejected := rapid.SliceOfN(results, 8, 8).Draw(t, "results"), ejection.Set{}
			report := func(p health.Probe) health.Report { return drawn[p.Target.Addr.As16()[15]%8] }
			failing := rapid.SampledFrom([]string{"", "10.244.1.1", "10.244.2.2"}).Draw(t, "ejected")
			for key := range r.address.Desired.Delivered {
				if key.Addr.String() == failing {
					ejected[key] = ejection.Ejection{Cause: "no answer"}
				}
			}
			status := r.evaluate(report, ejected, noon.Add(time.Duration(round)*100*time.Second))
			checkWeights(t, r, Ports(r.address, report)[0], status)
		}
	})
}

func checkWeights(t *rapid.T, r *routedPods, port telemetry.Port, status v1alpha1.VirtualServerStatus) {
	var serving int32
	unexplained := map[netip.Addr]int{}
	for _, server := range port.Servers {
		if server.Kind == telemetry.Node {
			unexplained[server.Address.Addr()] += int(server.Weight)
			continue
		}
		unexplained[server.Via] -= int(server.Weight)
		if server.Weight > 0 {
			serving++
		}
		if isUp := server.State == string(v1alpha1.ObservedUp); isUp && (server.Weight > 0) == server.Spare {
			t.Fatalf("a server that is up must have a weight or be a spare: %+v", server)
		}
	}
	for node, weight := range unexplained {
		if weight != 0 {
			t.Fatalf("the weight of node %s differs from that of its pods by %d: %+v", node, weight, port.Servers)
		}
	}
	if status.RealServerCounts.Ready != serving {
		t.Fatalf("the status counts %d servers, but %d have a weight in %v", status.RealServerCounts.Ready, serving, r.address.State.Destinations)
	}
}
