package conditions

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// member describes a real server of one service, in the plan and in the kernel.
type member struct {
	addr    string
	port    uint16 // 0 for the service's port
	pod     string
	weight  uint32
	state   v1alpha1.RealServerState
	why     string
	reason  string
	message string
	unready string
	health  health.Status
	// kernel overrides the weight that Evaluate gives it; absent removes it from the kernel.
	kernel   int
	draining bool
}

const absent = -1

// farm builds a plan by hand, one service at a time, and an Outcome from its evaluation.
type farm struct {
	vs      *v1alpha1.VirtualServer
	results map[health.Target]health.Status
	lookups int
	members map[netstate.DestinationKey]member
	// ejected is plan.Health.Ejected.
	ejected ejection.Set
	out     Outcome
}

// pods returns a VirtualServer that selects all pods of its namespace.
func pods(vips ...string) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{
		Namespace: "shop", Name: "web", Generation: 1,
		Spec: v1alpha1.VirtualServerSpec{Ports: []v1alpha1.Port{{Port: 80}}, PodSelector: &metav1.LabelSelector{}},
	}
	for _, vip := range vips {
		vs.Spec.Addresses = append(vs.Spec.Addresses, v1alpha1.IPAddress(vip))
	}
	return vs
}

func newFarm(vs *v1alpha1.VirtualServer) *farm {
	f := &farm{vs: vs, results: map[health.Target]health.Status{}, members: map[netstate.DestinationKey]member{}}
	f.out = Outcome{
		VirtualServer: vs, Now: noon, Addresses: map[netip.Addr]Address{},
		Report: func(probe health.Probe) health.Report {
			f.lookups++
			report := health.Report{Status: f.results[probe.Target]}
			if report.Status != health.Unknown {
				report.Since = noon.Add(-time.Minute)
			}
			return report
		},
	}
	return f
}

// addService adds a service with its members.
func (f *farm) addService(vip string, port uint16, policy plan.Policy, members ...member) netstate.ServiceKey {
	key := netstate.Key{Addr: netip.MustParseAddr(vip)}
	address, known := f.out.Addresses[key.Addr]
	if !known {
		address = Address{
			Director: "node-a", Programmed: true,
			Desired: plan.Desired{
				Stored: plan.Stored{
					Key: key, State: netstate.New(), Checks: map[netstate.DestinationKey][]plan.Check{},
					Owners: map[netstate.ServiceKey]types.NamespacedName{}, Policies: map[netstate.ServiceKey]*plan.Policy{},
					Unready: map[netstate.DestinationKey]string{},
				},
				Servers: map[netstate.DestinationKey]plan.Server{},
			},
		}
	}
	service := netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: port}
	address.Desired.Owners[service] = nameOf(f.vs)
	address.Desired.Policies[service] = &policy
	address.Desired.State.Services[service] = netstate.Service{Scheduler: "wrr"}
	for _, m := range members {
		f.put(address, service, policy, m)
	}
	f.out.Addresses[key.Addr] = address
	f.evaluate()
	return service
}

func (f *farm) put(address Address, service netstate.ServiceKey, policy plan.Policy, m member) {
	key := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr(m.addr), Port: service.Port}
	if m.port != 0 {
		key.Port = m.port
	}
	scale := max(1, policy.Scale)
	f.members[key] = m
	if m.state == "" && m.draining {
		return // it has left the plan
	}
	server := plan.Server{Pod: m.pod, Weight: m.weight, State: m.state, Why: m.why, Reason: m.reason, Message: m.message}
	if server.State == "" {
		server.State = v1alpha1.RealServerEnabled
	}
	address.Desired.Servers[key] = server
	if server.State == v1alpha1.RealServerDisabled || server.Reason != "" {
		return
	}
	weight := server.Weight * scale
	if server.State == v1alpha1.RealServerDrained {
		weight = 0
	}
	address.Desired.State.Destinations[key] = netstate.Destination{Method: netstate.DR, Weight: weight}
	target := health.Target{Addr: key.Addr, Port: key.Port, Type: "TCP"}
	address.Desired.Checks[key] = []plan.Check{{Name: "default", Probe: health.Probe{Target: target}}}
	f.results[target] = m.health
	if m.unready != "" {
		address.Desired.Unready[key] = m.unready
	}
}

// evaluate derives the kernel's state from the current plans and check results.
func (f *farm) evaluate() {
	for vip, address := range f.out.Addresses {
		known := healthFrom(f.out.Report)
		known.Ejected = f.ejected
		state, memory, _ := plan.Evaluate(address.Desired, netstate.Observation{}, known, plan.Memory{}, noon)
		address = evaluated(address, state, memory)
		for key, m := range f.members {
			switch {
			case key.Service.Key.Addr != vip:
			case m.kernel == absent:
				delete(state.Destinations, key)
			case m.kernel > 0:
				state.Destinations[key] = netstate.Destination{Method: netstate.DR, Weight: uint32(m.kernel)}
			case m.draining:
				state.Destinations[key] = netstate.Destination{Method: netstate.DR, Weight: state.Destinations[key].Weight}
				address.Draining[key] = noon.Add(-10 * time.Second)
			}
		}
		f.out.Addresses[vip] = address
	}
	f.lookups = 0
}

// shown is a row of status.realServers.
type shown struct {
	Address, Pod string
	Weight       int32
	State        v1alpha1.ObservedState
	Reason       string
}

func rows(status v1alpha1.VirtualServerStatus) []shown {
	var rows []shown
	for _, s := range status.RealServers {
		rows = append(rows, shown{s.Address, s.Pod, s.Weight, s.State, s.Reason})
	}
	return rows
}

func TestPodStates(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	f.vs.Status.RealServers = []v1alpha1.RealServerStatus{{Address: "10.244.0.9", Pod: "web-9", State: "Up"}}
	f.addService("192.168.11.200", 80, plan.Policy{Scale: 1},
		member{addr: "10.244.0.1", pod: "web-1", weight: 3, health: health.Up},
		member{addr: "10.244.0.2", pod: "web-2", weight: 1, health: health.Up, unready: "pod web-2 is not ready"},
		member{addr: "10.244.0.3", pod: "web-3", weight: 1, reason: "NotPrepared", message: "node web-3 has no agent"},
		member{addr: "10.244.0.4", pod: "web-4", weight: 1, reason: "NotAdjacent", message: "10.244.0.4 is behind 192.168.11.1"},
		member{addr: "10.244.0.5", pod: "web-5", weight: 1, state: "Drained", why: "drained by an annotation on node n", health: health.Up},
		member{addr: "10.244.0.6", pod: "web-6", weight: 1, state: "Disabled", why: "its pod is terminating", draining: true},
		member{addr: "10.244.0.7", pod: "web-7", weight: 1, state: "Disabled", why: "its pod is terminating"},
		member{addr: "10.244.0.8", pod: "web-8", weight: 1, health: health.Down},
		member{addr: "10.244.0.9", draining: true},
		member{addr: "10.244.0.10", pod: "web-10", weight: 1},
		member{addr: "10.244.0.11", pod: "web-11", weight: 1, reason: "PodNotUsable"},
		member{addr: "10.244.0.12", pod: "web-12", weight: 0, health: health.Up},
		member{addr: "10.244.0.13", pod: "web-13", weight: 1, state: "Drained", health: health.Down},
	)
	got := VirtualServer(f.out)
	want := []shown{
		{"10.244.0.2", "web-2", 1, "Down", "pod web-2 is not ready"},
		{"10.244.0.4", "web-4", 1, "Down", "NotAdjacent: 10.244.0.4 is behind 192.168.11.1"},
		{"10.244.0.8", "web-8", 1, "Down", `TCP check "default" of port 80 failed`},
		{"10.244.0.11", "web-11", 1, "Down", "PodNotUsable"},
		{"10.244.0.13", "web-13", 1, "Down", `TCP check "default" of port 80 failed`},
		{"10.244.0.3", "web-3", 1, "Unknown", "NotPrepared: node web-3 has no agent"},
		{"10.244.0.10", "web-10", 1, "Unknown", `TCP check "default" of port 80 has no result yet`},
		{"10.244.0.5", "web-5", 1, "Draining", "drained by an annotation on node n"},
		{"10.244.0.6", "web-6", 1, "Draining", "its pod is terminating"},
		{"10.244.0.9", "web-9", 0, "Draining", "no longer selected"},
		{"10.244.0.12", "web-12", 0, "Draining", "its weight is 0"},
		{"10.244.0.7", "web-7", 1, "Disabled", "its pod is terminating"},
		{"10.244.0.1", "web-1", 3, "Up", ""},
	}
	if diff := cmp.Diff(want, rows(got)); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
	wantCounts := v1alpha1.RealServerCounts{Total: 10, Ready: 1, Draining: 4, ReadyWeight: 3}
	if diff := cmp.Diff(wantCounts, *got.RealServerCounts); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
}

// The worst health and the least strict state among its services win.
func TestRealServerIsMergedAcrossServices(t *testing.T) {
	up := member{addr: "10.244.0.1", pod: "web-1", weight: 1, health: health.Up}
	with := func(change func(*member)) member {
		changed := up
		change(&changed)
		return changed
	}
	for name, tc := range map[string]struct {
		other     member
		want      shown
		wantReady int32
	}{
		"up in both": {other: up, want: shown{"10.244.0.1", "web-1", 1, "Up", ""}, wantReady: 1},
		"not prepared for the other VIP": {
			other: with(func(m *member) { m.reason, m.message = "NotPrepared", "waits" }),
			want:  shown{"10.244.0.1", "web-1", 1, "Unknown", "NotPrepared: waits"},
		},
		"port mismatch on the other VIP": {
			other: with(func(m *member) { m.reason = "ServicePortMismatch" }),
			want:  shown{"10.244.0.1", "web-1", 1, "Down", "ServicePortMismatch"},
		},
		"not in the kernel yet": {
			other: with(func(m *member) { m.kernel = absent }),
			want:  shown{"10.244.0.1", "web-1", 1, "Up", ""},
		},
		"leaving one of them": {
			other: with(func(m *member) { m.state, m.why = "Disabled", "gone" }),
			want:  shown{"10.244.0.1", "web-1", 1, "Up", ""}, wantReady: 1,
		},
		"drained in one of them": {
			other: with(func(m *member) { m.state, m.why = "Drained", "drained" }),
			want:  shown{"10.244.0.1", "web-1", 1, "Up", ""},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(pods("192.168.11.200", "192.168.11.201"))
			f.addService("192.168.11.200", 80, plan.Policy{}, up)
			f.addService("192.168.11.201", 80, plan.Policy{}, tc.other)
			got := VirtualServer(f.out)
			if diff := cmp.Diff([]shown{tc.want}, rows(got)); diff != "" {
				t.Errorf("real servers (-want +got):\n%s", diff)
			}
			if got.RealServerCounts.Ready != tc.wantReady || got.RealServerCounts.Total != 1 {
				t.Errorf("counts %+v, want %d ready of 1", got.RealServerCounts, tc.wantReady)
			}
		})
	}
}

func TestNotesAppearInTheReason(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	f.addService("192.168.11.200", 80, plan.Policy{}, member{addr: "10.244.0.1", weight: 1, health: health.Up, why: "annotation a is invalid"})
	want := []shown{{"10.244.0.1", "", 1, "Up", "annotation a is invalid"}}
	if diff := cmp.Diff(want, rows(VirtualServer(f.out))); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
}

func TestPermanentExclusionTakesPrecedence(t *testing.T) {
	f := newFarm(pods("192.168.11.200", "192.168.11.201"))
	f.addService("192.168.11.200", 80, plan.Policy{}, member{addr: "10.244.0.1", weight: 1, reason: "NotPrepared"})
	f.addService("192.168.11.200", 443, plan.Policy{}, member{addr: "10.244.0.1", weight: 1, health: health.Down})
	f.addService("192.168.11.201", 80, plan.Policy{}, member{addr: "10.244.0.1", weight: 1, reason: "NotAdjacent"})
	want := []shown{{"10.244.0.1", "", 1, "Down", "NotAdjacent"}}
	if diff := cmp.Diff(want, rows(VirtualServer(f.out))); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
}

func TestDrainingSinceIsTheEarliestStart(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	for _, port := range []uint16{80, 81, 82, 83, 84, 85} {
		f.addService("192.168.11.200", port, plan.Policy{}, member{addr: "10.244.0.1", draining: true})
	}
	for key := range f.out.Addresses[vip].Draining {
		f.out.Addresses[vip].Draining[key] = noon.Add(-time.Duration(1+key.Service.Port%3) * time.Minute)
	}
	got := VirtualServer(f.out).RealServers
	if len(got) != 1 || !got[0].Since.Time.Equal(noon.Add(-3*time.Minute).Truncate(time.Second)) {
		t.Errorf("real servers %+v, want one since three minutes ago", got)
	}
}

// Each check is looked up once, and the worst servers are listed.
func TestThousandEndpoints(t *testing.T) {
	f := newFarm(pods("192.168.11.200", "192.168.11.201"))
	var members []member
	for i := range 1000 {
		m := member{addr: fmt.Sprintf("10.244.%d.%d", i/250, i%250+1), pod: fmt.Sprintf("web-%d", i), weight: 1, health: health.Up}
		if i >= 990 {
			m.health = health.Down
		}
		members = append(members, m)
	}
	for _, vip := range []string{"192.168.11.200", "192.168.11.201"} {
		f.addService(vip, 80, plan.Policy{}, members...)
		f.addService(vip, 443, plan.Policy{}, members...)
	}
	got := VirtualServer(f.out)
	if f.lookups != 4000 {
		t.Errorf("%d checks were looked up, want 4000", f.lookups)
	}
	if len(got.RealServers) != 64 || got.RealServers[9].State != "Down" || got.RealServers[10].State != "Up" || got.Display.RealServers != "990/1000" {
		t.Errorf("%d real servers, the tenth is %+v; %s", len(got.RealServers), got.RealServers[9], got.Display.RealServers)
	}
}

func TestDualStackPodCountsOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		second health.Status
		want   string
	}{
		"both up":        {health.Up, "2/2"},
		"one of them up": {health.Down, "1/2"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(pods("192.168.11.200", "fd00:11::200"))
			f.addService("192.168.11.200", 80, plan.Policy{},
				member{addr: "10.244.0.1", pod: "web-a", weight: 3, health: health.Up}, member{addr: "10.244.0.2", pod: "web-b", weight: 1, health: health.Up})
			f.addService("fd00:11::200", 80, plan.Policy{},
				member{addr: "fd00:11::1", pod: "web-a", weight: 3, health: health.Up}, member{addr: "fd00:11::2", pod: "web-b", weight: 1, health: tc.second})
			got := VirtualServer(f.out)
			if got.Display.RealServers != tc.want || len(got.RealServers) != 4 {
				t.Errorf("%s of %d addresses, want %s of 4", got.Display.RealServers, len(got.RealServers), tc.want)
			}
			if tc.second == health.Up && got.RealServerCounts.ReadyWeight != 4 {
				t.Errorf("readyWeight is %d, want 4", got.RealServerCounts.ReadyWeight)
			}
		})
	}
}

// Two addresses of one pod count once, and each host counts by itself.
func TestDrainingAddressesOfOnePodCountOnce(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	f.addService("192.168.11.200", 80, plan.Policy{},
		member{addr: "10.244.0.1"}, member{addr: "10.244.0.2"}, member{addr: "10.244.0.3", pod: "web-a"}, member{addr: "10.244.0.4", pod: "web-a"})
	got := VirtualServer(f.out)
	if want := (v1alpha1.RealServerCounts{Total: 3, Draining: 3}); *got.RealServerCounts != want || len(got.RealServers) != 4 {
		t.Errorf("counts = %+v for %d addresses, want %+v for 4", *got.RealServerCounts, len(got.RealServers), want)
	}
}

func TestServersOnOneAddressAreDistinguishedByPort(t *testing.T) {
	f := newFarm(pods("192.168.11.200"))
	f.vs.Spec.RealServers = []v1alpha1.RealServer{{Address: "10.0.0.1", Port: 8080}, {Address: "10.0.0.1", Port: 8081}}
	f.addService("192.168.11.200", 80, plan.Policy{},
		member{addr: "10.0.0.1", port: 8080, weight: 1, health: health.Up}, member{addr: "10.0.0.1", port: 8081, weight: 1, health: health.Down},
		member{addr: "10.0.0.2", port: 9000, pod: "web-a", weight: 1, health: health.Up})
	status := VirtualServer(f.out)
	var got []string
	for _, server := range status.RealServers {
		got = append(got, fmt.Sprintf("%s:%d %s", server.Address, server.Port, server.State))
	}
	// A pod's target port is not part of its identity.
	if want := []string{"10.0.0.1:8081 Down", "10.0.0.1:8080 Up", "10.0.0.2:0 Up"}; !slices.Equal(got, want) || status.Display.RealServers != "2/3" {
		t.Errorf("real servers = %q (%s), want %q (2/3)", got, status.Display.RealServers, want)
	}
	previous := *status.DeepCopy()
	previous.RealServers[0].State, previous.RealServers[1].State = v1alpha1.ObservedUp, v1alpha1.ObservedDown
	want := []Event{{Warning, EventRealServersDown, "1 of 3 real servers down: 10.0.0.1 port 8081"}}
	if diff := cmp.Diff(want, Events(previous, status)); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

// The status does not depend on the order of the spec, the previous status or map iteration.
func TestStatusDoesNotDependOnOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFarm(pods("192.168.11.200", "192.168.11.201"))
		for _, vip := range []string{"192.168.11.200", "192.168.11.201"} {
			var members []member
			for i := range rapid.IntRange(0, 8).Draw(t, "members") {
				members = append(members, drawMember(t, fmt.Sprintf("10.244.0.%d", i+1)))
			}
			f.addService(vip, 80, plan.Policy{Sorry: netip.MustParseAddr("192.168.11.150"), Quorum: 2}, members...)
		}
		for i := range rapid.IntRange(0, 5).Draw(t, "listed") {
			f.vs.Spec.RealServers = append(f.vs.Spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(fmt.Sprintf("10.244.0.%d", i+6))})
		}
		first := VirtualServer(f.out)
		f.vs.Status = first
		first = VirtualServer(f.out)
		for range 5 {
			rand.Shuffle(len(f.vs.Spec.RealServers), func(i, j int) {
				f.vs.Spec.RealServers[i], f.vs.Spec.RealServers[j] = f.vs.Spec.RealServers[j], f.vs.Spec.RealServers[i]
			})
			f.vs.Status.RealServers = slices.Clone(f.vs.Status.RealServers)
			rand.Shuffle(len(f.vs.Status.RealServers), func(i, j int) {
				f.vs.Status.RealServers[i], f.vs.Status.RealServers[j] = f.vs.Status.RealServers[j], f.vs.Status.RealServers[i]
			})
			if diff := cmp.Diff(first, VirtualServer(f.out)); diff != "" {
				t.Fatalf("the status depends on the order:\n%s", diff)
			}
		}
		checkCounts(t, first)
	})
}

func drawMember(t *rapid.T, addr string) member {
	return member{
		addr: addr, pod: rapid.SampledFrom([]string{"", "web-a", "web-b"}).Draw(t, "pod"),
		weight:   rapid.Uint32Range(0, 3).Draw(t, "weight"),
		state:    rapid.SampledFrom([]v1alpha1.RealServerState{"", "Enabled", "Drained", "Disabled"}).Draw(t, "state"),
		reason:   rapid.SampledFrom([]string{"", "", "NotPrepared", "NotAdjacent"}).Draw(t, "reason"),
		unready:  rapid.SampledFrom([]string{"", "", "not ready"}).Draw(t, "unready"),
		health:   rapid.SampledFrom([]health.Status{health.Unknown, health.Up, health.Down}).Draw(t, "health"),
		draining: rapid.Bool().Draw(t, "draining"),
	}
}

// checkCounts checks the invariants of a status that lists all its real servers.
func checkCounts(t *rapid.T, status v1alpha1.VirtualServerStatus) {
	draining := map[string]bool{}
	for _, server := range status.RealServers {
		if server.State == v1alpha1.ObservedDraining {
			name := server.Pod
			if name == "" {
				name = server.Address
			}
			draining[name] = true
		}
		if strings.HasPrefix(server.Reason, "Not") && server.State == v1alpha1.ObservedUp {
			t.Fatalf("%+v is both excluded and up", server)
		}
	}
	have := status.RealServerCounts
	if have.Draining != int32(len(draining)) {
		t.Fatalf("counts %+v, but %d are draining", have, len(draining))
	}
	if have.Ready > have.Total || have.Total > int32(len(status.RealServers)) {
		t.Fatalf("counts %+v of %d real servers", have, len(status.RealServers))
	}
	if meta.FindStatusCondition(status.Conditions, "Ready").Status == metav1.ConditionTrue && have.Ready == 0 && len(status.RealServers) == 1 {
		t.Fatalf("ready without a real server: %+v", status)
	}
}
