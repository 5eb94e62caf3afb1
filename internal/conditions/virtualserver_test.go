package conditions

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

var (
	noon = time.Date(2026, 1, 1, 12, 0, 0, 123456789, time.UTC)
	vip  = netip.MustParseAddr("192.168.11.200")
)

// web returns a VirtualServer with .135 at weight 1, .138 at weight 2, and one TCP check.
func web() *v1alpha1.VirtualServer {
	weight := int32(2)
	return &v1alpha1.VirtualServer{
		Namespace: "shop", Name: "web", Generation: 3,
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:    []v1alpha1.IPAddress{"192.168.11.200"},
			Ports:        []v1alpha1.Port{{Port: 80, Protocol: "TCP"}},
			RealServers:  []v1alpha1.RealServer{{Address: "192.168.11.135"}, {Address: "192.168.11.138", Weight: &weight}},
			HealthChecks: []v1alpha1.HealthCheck{{}},
		},
	}
}

// scene builds an Outcome from a real plan and check results by address and port.
type scene struct {
	vs        *v1alpha1.VirtualServer
	results   map[string]health.Report
	draining  []string
	address   func(*Address)
	rejection *plan.Rejection
	now       time.Time
}

func up() health.Report   { return health.Report{Status: health.Up, Since: noon.Add(-time.Hour)} }
func down() health.Report { return downBy("connection refused") }
func downBy(cause string) health.Report {
	return health.Report{Status: health.Down, Since: noon.Add(-time.Minute), LastError: cause}
}

func (s scene) outcome() Outcome {
	if s.now.IsZero() {
		s.now = noon
	}
	out := Outcome{
		VirtualServer: s.vs, Rejection: s.rejection, Now: s.now,
		Addresses: map[netip.Addr]Address{},
		Report: func(probe health.Probe) health.Report {
			return s.results[netip.AddrPortFrom(probe.Target.Addr, probe.Target.Port).String()]
		},
	}
	pool := &v1alpha1.DirectorPool{Spec: v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{
		Addresses: []v1alpha1.AddressRange{"0.0.0.0/0"}, RealServers: []v1alpha1.AddressRange{"0.0.0.0/0"},
	}}}}
	for _, key := range plan.Keys(s.vs) {
		desired, _ := plan.For(plan.Snapshot{Key: key, Pool: pool, VirtualServers: []v1alpha1.VirtualServer{*s.vs}})
		address := Address{Director: "node-a", Programmed: true, Desired: desired}
		state, memory, _ := plan.Evaluate(desired, netstate.Observation{}, healthFrom(out.Report), plan.Memory{}, noon)
		address = evaluated(address, state, memory)
		for _, server := range s.draining {
			leaving := netstate.DestinationKey{
				Service: netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 80},
				Addr:    netip.MustParseAddr(server), Port: 80,
			}
			address.State.Destinations[leaving] = netstate.Destination{Method: netstate.DR}
			address.Draining[leaving] = noon.Add(-10 * time.Second)
		}
		if s.address != nil {
			s.address(&address)
		}
		out.Addresses[key.Addr] = address
	}
	return out
}

func TestClusterProxyIsReadyOnceAnnounced(t *testing.T) {
	vs := web()
	vs.Spec.ForwardingMethod, vs.Spec.ServiceName, vs.Spec.RealServers = v1alpha1.ForwardingMethodClusterProxy, "web", nil
	got := VirtualServer(scene{vs: vs}.outcome())
	ready := got.Conditions[2]
	if ready.Type != v1alpha1.ConditionReady || ready.Status != metav1.ConditionTrue || !strings.Contains(ready.Message, "instead of the client's") {
		t.Errorf("condition = %+v, want Ready with a note about the client's address", ready)
	}
	if got.Display.RealServers != "-" || got.Display.Methods != "ClusterProxy" {
		t.Errorf("the columns are %+v", got.Display)
	}
}

func at(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }

func TestHealthyVirtualServerStatus(t *testing.T) {
	got := VirtualServer(scene{vs: web(), results: map[string]health.Report{
		"192.168.11.135:80": up(), "192.168.11.138:80": up(),
	}}.outcome())
	condition := func(kind, message string) metav1.Condition {
		return metav1.Condition{
			Type: kind, Status: "True", Reason: kind, Message: message,
			ObservedGeneration: 3, LastTransitionTime: at(noon),
		}
	}
	want := v1alpha1.VirtualServerStatus{
		ObservedGeneration: 3,
		Conditions: []metav1.Condition{
			condition("Accepted", "the spec is valid and allowed by the DirectorPool"),
			condition("Programmed", "all addresses are announced by node-a"),
			condition("Ready", "2 of 2 real servers are receiving new connections"),
		},
		Addresses:        []v1alpha1.AddressStatus{{Address: "192.168.11.200", Director: "node-a"}},
		RealServerCounts: &v1alpha1.RealServerCounts{Total: 2, Ready: 2, ReadyWeight: 3},
		RealServers: []v1alpha1.RealServerStatus{
			{Address: "192.168.11.135", Weight: 1, State: "Up", Since: at(noon.Add(-time.Hour))},
			{Address: "192.168.11.138", Weight: 2, State: "Up", Since: at(noon.Add(-time.Hour))},
		},
		Display: &v1alpha1.VirtualServerDisplay{Addresses: "192.168.11.200", Ports: "80/TCP", Methods: "DR", RealServers: "2/2", Directors: "node-a", Health: "Healthy"},

		ForwardingMethods: []string{"DR"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
}

// inShort returns each condition as "status reason".
func inShort(status v1alpha1.VirtualServerStatus) map[string]string {
	short := map[string]string{}
	for _, condition := range status.Conditions {
		short[condition.Type] = string(condition.Status) + " " + condition.Reason
	}
	return short
}

func TestVirtualServerConditions(t *testing.T) {
	twoPorts := web()
	twoPorts.Spec.Ports = append(twoPorts.Spec.Ports, v1alpha1.Port{Port: 443})
	twoAddresses := web()
	twoAddresses.Spec.Addresses = append(twoAddresses.Spec.Addresses, "192.168.11.201")
	noServers := web()
	noServers.Spec.RealServers = nil
	drained := web()
	drained.Spec.RealServers[0].State, drained.Spec.RealServers[1].State = "Drained", "Disabled"
	bothUp := map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": up()}
	for name, tc := range map[string]struct {
		scene scene
		want  [3]string
		// wantMessage is a substring of the Ready message.
		wantMessage string
		wantDisplay string
	}{
		"not reconciled yet": {
			scene: scene{vs: web(), address: func(a *Address) { *a = Address{} }},
			want:  [3]string{"True Accepted", "Unknown Pending", "Unknown Pending"}, wantDisplay: "0/2",
		},
		"rejected": {
			scene: scene{vs: web(), rejection: &plan.Rejection{Reason: "Conflict", Message: "shop/old is older"}},
			want:  [3]string{"False Conflict", "False NotAccepted", "False NotAccepted"}, wantMessage: "shop/old is older", wantDisplay: "0/2",
		},
		"the kernel lacks the scheduler": {
			scene: scene{vs: web(), results: bothUp, address: func(a *Address) {
				a.Programmed, a.Failure = false, Failure{"SchedulerUnavailable", "the kernel has no scheduler wrr"}
				a.State = netstate.New()
			}},
			want: [3]string{"True Accepted", "False SchedulerUnavailable", "False NotProgrammed"}, wantMessage: "192.168.11.200: the kernel has no scheduler wrr", wantDisplay: "0/2",
		},
		"a failure without a reason": {
			scene: scene{vs: web(), results: bothUp, address: func(a *Address) { a.Failure = Failure{Message: "EIO"} }},
			want:  [3]string{"True Accepted", "False KernelError", "False NotProgrammed"}, wantDisplay: "2/2",
		},
		"no active director": {
			scene: scene{vs: web(), results: bothUp, address: func(a *Address) { a.Director = "" }},
			want:  [3]string{"True Accepted", "Unknown NoDirector", "False NotProgrammed"}, wantDisplay: "2/2",
		},
		"no active director for one of two addresses": {
			scene: scene{vs: twoAddresses, results: bothUp, address: func(a *Address) {
				if a.Desired.Key.Addr != vip {
					a.Director = ""
				}
			}},
			want: [3]string{"True Accepted", "Unknown NoDirector", "False NotProgrammed"}, wantMessage: "192.168.11.201", wantDisplay: "2/2",
		},
		"one of two is down": {
			scene: scene{vs: web(), results: map[string]health.Report{"192.168.11.135:80": down(), "192.168.11.138:80": up()}},
			want:  [3]string{"True Accepted", "True Programmed", "True Ready"}, wantMessage: "1 of 2", wantDisplay: "1/2",
		},
		"all are down": {
			scene: scene{vs: web(), results: map[string]health.Report{"192.168.11.135:80": down(), "192.168.11.138:80": down()}},
			want:  [3]string{"True Accepted", "True Programmed", "False AllRealServersDown"}, wantMessage: "192.168.11.200:80/TCP", wantDisplay: "0/2",
		},
		"check results are pending": {
			scene: scene{vs: web(), results: map[string]health.Report{"192.168.11.135:80": down()}},
			want:  [3]string{"True Accepted", "True Programmed", "Unknown Pending"}, wantMessage: "first health check", wantDisplay: "0/2",
		},
		"one port of two is down": {
			scene: scene{vs: twoPorts, results: map[string]health.Report{
				"192.168.11.135:80": up(), "192.168.11.138:80": up(), "192.168.11.135:443": down(), "192.168.11.138:443": down(),
			}},
			want: [3]string{"True Accepted", "True Programmed", "False AllRealServersDown"}, wantMessage: "192.168.11.200:443/TCP", wantDisplay: "0/2",
		},
		"no real servers": {
			scene: scene{vs: noServers},
			want:  [3]string{"True Accepted", "True Programmed", "False NoRealServers"}, wantDisplay: "0/0",
		},
		"all drained or disabled": {
			scene: scene{vs: drained, results: bothUp},
			want:  [3]string{"True Accepted", "True Programmed", "False NoRealServers"}, wantDisplay: "0/2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := VirtualServer(tc.scene.outcome())
			want := map[string]string{"Accepted": tc.want[0], "Programmed": tc.want[1], "Ready": tc.want[2]}
			if diff := cmp.Diff(want, inShort(got)); diff != "" {
				t.Errorf("conditions (-want +got):\n%s", diff)
			}
			if message := meta.FindStatusCondition(got.Conditions, "Ready").Message; !strings.Contains(message, tc.wantMessage) {
				t.Errorf("Ready message = %q, want it to contain %q", message, tc.wantMessage)
			}
			if got.Display.RealServers != tc.wantDisplay {
				t.Errorf("display = %q, want %q", got.Display.RealServers, tc.wantDisplay)
			}
		})
	}
}

func TestOtherVirtualServersOnTheVIPDoNotCount(t *testing.T) {
	outcome := scene{vs: web(), results: map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": up()}}.outcome()
	address := outcome.Addresses[vip]
	other := netstate.ServiceKey{Key: address.Desired.Key, Protocol: netstate.TCP, Port: 8080}
	address.Desired.State.Services[other] = netstate.Service{Scheduler: "rr"}
	address.Desired.Owners[other] = nameOf(&v1alpha1.VirtualServer{Namespace: "shop", Name: "alt"})
	key := netstate.DestinationKey{Service: other, Addr: netip.MustParseAddr("192.168.11.135"), Port: 8080}
	address.Desired.State.Destinations[key] = netstate.Destination{Method: netstate.DR, Weight: 1}
	leaving := netstate.DestinationKey{Service: other, Addr: netip.MustParseAddr("192.168.11.77"), Port: 8080}
	address.State.Destinations[leaving] = netstate.Destination{Method: netstate.DR}
	address.Draining[leaving] = noon
	got := VirtualServer(outcome)
	if got.Display.RealServers != "2/2" || len(got.RealServers) != 2 || inShort(got)["Ready"] != "True Ready" {
		t.Errorf("display %q, %d real servers, %v", got.Display.RealServers, len(got.RealServers), inShort(got))
	}
}

func TestKernelErrorIsReportedOnlyOnTheServicesOwner(t *testing.T) {
	failure := Failure{"SchedulerUnavailable", "the kernel has no scheduler twos"}
	service := func(port uint16) netstate.ServiceKey {
		return netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: port}
	}
	programmed, refused := [2]string{"True Programmed", "True Ready"}, [2]string{"False SchedulerUnavailable", "False NotProgrammed"}
	for name, tc := range map[string]struct {
		refused map[netstate.ServiceKey]Failure
		marked  bool
		want    [2]string
	}{
		"another's service":        {refused: map[netstate.ServiceKey]Failure{service(8080): failure}, want: programmed},
		"its own":                  {refused: map[netstate.ServiceKey]Failure{service(80): failure}, want: refused},
		"its own, which is marked": {refused: map[netstate.ServiceKey]Failure{service(80): failure}, marked: true, want: refused},
		"its own and another's":    {refused: map[netstate.ServiceKey]Failure{service(80): failure, service(8080): {Message: "EIO"}}, want: refused},
		"the whole VIP":            {want: refused},
	} {
		t.Run(name, func(t *testing.T) {
			bothUp := map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": up()}
			got := inShort(VirtualServer(scene{vs: web(), results: bothUp, address: func(a *Address) {
				a.Programmed, a.Failure, a.Refused = false, failure, tc.refused
				if tc.marked {
					owner, marked := a.Desired.Owners[service(80)], service(80)
					marked.Marked = true
					a.Desired.Owners = map[netstate.ServiceKey]types.NamespacedName{marked: owner}
				}
			}}.outcome()))
			if diff := cmp.Diff(tc.want, [2]string{got["Programmed"], got["Ready"]}); diff != "" {
				t.Errorf("Programmed and Ready (-want +got):\n%s", diff)
			}
		})
	}
}

// Memory.Draining keeps the entry until the next reconcile.
func TestRemovedDestinationIsNotDraining(t *testing.T) {
	got := VirtualServer(scene{vs: web(), draining: []string{"192.168.11.99"}, address: func(a *Address) {
		for key := range a.Draining {
			delete(a.State.Destinations, key)
		}
	}}.outcome())
	if len(got.RealServers) != 2 || got.RealServerCounts.Draining != 0 {
		t.Errorf("real servers = %+v, counts %+v", got.RealServers, *got.RealServerCounts)
	}
}

func TestDisplayFitsItsBounds(t *testing.T) {
	vs := web()
	vs.Spec.Addresses = nil
	for i := range 16 {
		vs.Spec.Addresses = append(vs.Spec.Addresses, v1alpha1.IPAddress(fmt.Sprintf("192.168.11.%d", 200+i)))
	}
	vs.Spec.Ports = nil
	for i := range 64 {
		vs.Spec.Ports = append(vs.Spec.Ports, v1alpha1.Port{Port: int32(60000 + i), Protocol: "SCTP"})
	}
	got := VirtualServer(scene{vs: vs, address: func(a *Address) {
		a.Director = strings.Repeat("n", 240) + a.Desired.Key.String()
	}}.outcome())
	if len(got.Display.Directors) > 1024 || !strings.HasSuffix(got.Display.Directors, " +13") {
		t.Errorf("directors = %d bytes: ...%q", len(got.Display.Directors), got.Display.Directors[len(got.Display.Directors)-20:])
	}
	if strings.Contains(got.Display.Addresses, "+") || strings.Count(got.Display.Ports, ",") != 63 {
		t.Errorf("addresses %q, ports %q", got.Display.Addresses, got.Display.Ports)
	}
}

func TestVirtualServerToleratesInvalidAddresses(t *testing.T) {
	got := VirtualServer(Outcome{VirtualServer: &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{
		Addresses:   []v1alpha1.IPAddress{"nonsense"},
		RealServers: []v1alpha1.RealServer{{Address: "nonsense"}, {Address: "192.168.11.135"}},
	}}})
	if len(got.Conditions) != 3 || len(got.RealServers) != 1 || got.RealServers[0].State != "Unknown" {
		t.Errorf("status = %+v", got)
	}
}

func TestTransitionTimesChangeOnlyWithTheStatus(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		vs := web()
		now := noon
		for range rapid.IntRange(2, 10).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 5000).Draw(t, "milliseconds")) * time.Millisecond)
			vs.Generation += int64(rapid.IntRange(0, 1).Draw(t, "edited"))
			s := scene{vs: vs, now: now, results: map[string]health.Report{
				"192.168.11.135:80": rapid.SampledFrom([]health.Report{{}, up(), down(), downBy("timed out")}).Draw(t, "135"),
				"192.168.11.138:80": rapid.SampledFrom([]health.Report{{}, up(), down()}).Draw(t, "138"),
			}}
			switch rapid.IntRange(0, 4).Draw(t, "trouble") {
			case 0:
				s.rejection = &plan.Rejection{Reason: "Conflict", Message: "shop/old is older"}
			case 1:
				s.address = func(a *Address) { a.Director = "" }
			}
			got := VirtualServer(s.outcome())
			for _, condition := range got.Conditions {
				before := meta.FindStatusCondition(vs.Status.Conditions, condition.Type)
				same := before != nil && before.Status == condition.Status
				kept := before != nil && before.LastTransitionTime.Equal(&condition.LastTransitionTime)
				sameSecond := before != nil && before.LastTransitionTime.Time.Equal(now.Truncate(time.Second))
				if same != kept && !sameSecond {
					t.Fatalf("%s went from %v to %v at %s", condition.Type, before, condition, now)
				}
				if !same && !condition.LastTransitionTime.Time.Equal(now.Truncate(time.Second)) {
					t.Fatalf("%v did not change at %s", condition, now)
				}
				if condition.ObservedGeneration != vs.Generation {
					t.Fatalf("%v is not of generation %d", condition, vs.Generation)
				}
			}
			vs.Status = got
			again := VirtualServer(s.outcome())
			if ReportDiffers(vs, again) || AddressesDiffer(vs, 0, again) || len(Events(vs.Status, again)) > 0 {
				t.Fatalf("the same outcome gives a different status:\n%s", cmp.Diff(got, again, cmpopts.EquateEmpty()))
			}
		}
	})
}

func TestPodsBehindANodeAreListedIndividually(t *testing.T) {
	vs := pods("192.168.11.200")
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{}}
	name := types.NamespacedName{Namespace: "shop", Name: "web"}
	snapshot := plan.Snapshot{
		Key: netstate.Key{Addr: vip}, VirtualServers: []v1alpha1.VirtualServer{*vs},
		Pool:            &v1alpha1.DirectorPool{Spec: v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{"0.0.0.0/0"}}}}},
		NamespaceLabels: map[string]map[string]string{"shop": {}},
		Networks:        []netip.Prefix{netip.MustParsePrefix("192.168.11.0/24")},
		Nodes: map[string]plan.Node{"node-1": {
			Addresses: []netip.Addr{netip.MustParseAddr("192.168.11.31")}, Forwards: map[types.NamespacedName]struct{}{name: {}}, Pods: map[types.UID]struct{}{"a": {}, "b": {}, "c": {}, "d": {}},
		}},
	}
	for i, pod := range []string{"a", "b", "c", "d"} {
		snapshot.Pods = append(snapshot.Pods, plan.Pod{
			Name: types.NamespacedName{Namespace: "shop", Name: pod}, UID: types.UID(pod), Node: "node-1", Ready: true, Terminating: pod == "d",
			Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 244, 1, byte(i + 1)})},
		})
	}
	desired, rejections := plan.For(snapshot)
	if len(rejections) > 0 {
		t.Fatal(rejections)
	}
	results := map[string]health.Report{"10.244.1.1:80": down(), "10.244.1.2:80": up(), "10.244.1.3:80": up(), "192.168.11.31:0": up()}
	report := func(probe health.Probe) health.Report {
		return results[netip.AddrPortFrom(probe.Target.Addr, probe.Target.Port).String()]
	}
	known := plan.Health{Status: func(p health.Probe) health.Status { return report(p).Status }}
	state, _, _ := plan.Evaluate(desired, netstate.Observation{}, known, plan.Memory{}, noon)
	got := VirtualServer(Outcome{
		VirtualServer: vs, Now: noon, Report: report,
		Addresses: map[netip.Addr]Address{vip: {Director: "node-a", Programmed: true, Desired: desired, State: state}},
	})
	shown := map[string]v1alpha1.ObservedState{}
	for _, server := range got.RealServers {
		shown[server.Pod+" "+server.Address] = server.State
	}
	want := map[string]v1alpha1.ObservedState{"a 10.244.1.1": "Down", "b 10.244.1.2": "Up", "c 10.244.1.3": "Up", "d 10.244.1.4": "Draining"}
	if diff := cmp.Diff(want, shown); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
	if got.Display.RealServers != "2/3" || got.Display.Methods != "Node" || inShort(got)["Ready"] != "True Ready" {
		t.Errorf("display = %+v, conditions = %v", *got.Display, inShort(got))
	}
}
