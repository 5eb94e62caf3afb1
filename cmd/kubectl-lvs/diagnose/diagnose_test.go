package diagnose

import (
	"context"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// The scenarios in test/rig stage each cause for real. These tests cover incomplete and
// contradictory evidence.

// world is a healthy pool in which director a is active for one port with one host.
type world struct {
	client.Reader
	state cluster.State
	vs    *v1alpha1.VirtualServer
	// ports and probes have an entry for each director that responds.
	ports  map[string]*telemetry.Port
	probes map[string]*telemetry.Probe
	egress map[cluster.Reporter]telemetry.Egress
}

func (w *world) Ports(context.Context, *cluster.State, []cluster.Reporter, netip.Addr) (cluster.Ports, []string) {
	all := cluster.Ports{}
	for node, port := range w.ports {
		all[directorOn(node)] = []telemetry.Port{*port}
	}
	return all, nil
}

func (w *world) Probe(
	_ context.Context, _ *cluster.State, from []cluster.Reporter, _ telemetry.Target, _ telemetry.Senders,
) (map[cluster.Reporter]telemetry.Probe, []string) {
	all := map[cluster.Reporter]telemetry.Probe{}
	for _, reporter := range from {
		all[reporter] = *w.probes[reporter.Node]
	}
	return all, nil
}

func newWorld() *world {
	w := &world{Reader: drainedObject{}, ports: map[string]*telemetry.Port{}, probes: map[string]*telemetry.Probe{}}
	w.state = cluster.State{AllNamespaces: true, SeesDirectors: true, SeesPods: true, VirtualServers: make([]v1alpha1.VirtualServer, 1)}
	w.vs = &w.state.VirtualServers[0]
	w.vs.ObjectMeta = metav1.ObjectMeta{Namespace: "shop", Name: "web"}
	w.state.Operator = "lvs"
	w.vs.Spec = v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{"192.0.2.1"}, Ports: []v1alpha1.Port{{Port: 80}}}
	w.vs.Status = v1alpha1.VirtualServerStatus{
		Conditions:  []metav1.Condition{{Type: "Accepted", Status: "True"}, {Type: "Programmed", Status: "True"}, {Type: "Ready", Status: "True"}},
		Addresses:   []v1alpha1.AddressStatus{{Address: "192.0.2.1", Director: "a"}},
		RealServers: []v1alpha1.RealServerStatus{{Address: "192.0.2.9", Port: 80, Weight: 1, State: v1alpha1.ObservedUp}},
	}
	for _, node := range []string{"a", "b"} {
		w.state.Directors = append(w.state.Directors, v1alpha1.Director{
			Name:   node,
			Status: v1alpha1.DirectorStatus{MAC: "mac-" + node, Conditions: []metav1.Condition{{Type: "Candidate", Status: "True"}}},
		})
		w.state.Pods = append(w.state.Pods, corev1.Pod{
			Labels: map[string]string{"app.kubernetes.io/component": "director"},
			Spec:   corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Phase: corev1.PodRunning},
		})
		port, _ := cluster.FromStatus(w.vs, &cluster.SpecPorts(w.vs)[0])
		port.Announced, port.Traffic = node == "a", &telemetry.Traffic{}
		w.ports[node] = &port
		w.probes[node] = &telemetry.Probe{Servers: []telemetry.ServerProbe{{Address: port.Servers[0].Address, MAC: "mac-rs", VIP: telemetry.Accepted, Direct: telemetry.Accepted}}}
	}
	w.probes["b"].Responders, w.probes["b"].Through = []string{"mac-a"}, telemetry.Accepted
	return w
}

func TestRun(t *testing.T) {
	notReady := func(w *world, reason string) {
		w.vs.Status.Conditions[2].Status, w.vs.Status.Conditions[2].Reason = "False", reason
		w.vs.Status.RealServers[0].State = v1alpha1.ObservedDown
	}
	conflict := func(w *world, vip string) {
		w.state.Directors[0].Status.Conditions[0] = metav1.Condition{
			Type: v1alpha1.ConditionAddressConflict, Reason: v1alpha1.ReasonAddressClaimed, Message: "another host (m) answers for " + vip + "; remove it",
		}
		w.state.Directors[0].Status.ConflictingAddresses = []string{vip}
	}
	for name, tc := range map[string]struct {
		change func(*world)
		// want is a cause, or else a Status.
		want string
	}{
		"healthy":                            {func(*world) {}, "ok"},
		"no standby responds":                {func(w *world) { delete(w.ports, "b") }, "ok"},
		"only a standby responds":            {func(w *world) { delete(w.ports, "a") }, "ok"},
		"the status names a former director": {func(w *world) { w.vs.Status.Addresses[0].Director = "b" }, "ok"},
		"the status has a repaired fault":    {func(w *world) { notReady(w, "DroppedBeforeIPVS"); conflict(w, "192.0.2.1") }, "ok"},
		"the port is capped":                 {func(w *world) { w.ports["a"].Capped, w.probes["b"].Through = true, telemetry.Silent }, "ConnectionTableFull"},
		"only another port is capped":        {func(w *world) { notReady(w, "ConnectionTableFull") }, "ok"},
		"the status alone shows a cap":       {func(w *world) { clear(w.ports); notReady(w, "ConnectionTableFull") }, "ConnectionTableFull"},
		"a healthy status proves nothing":    {func(w *world) { clear(w.ports) }, "unknown"},
		"the status alone shows a fault":     {func(w *world) { clear(w.ports); notReady(w, "AllRealServersDown") }, "AllRealServersDown"},
		"the status alone shows a conflict":  {func(w *world) { clear(w.ports); conflict(w, "192.0.2.1") }, "AddressConflict"},
		"another VIP has a conflict":         {func(w *world) { clear(w.ports); conflict(w, "192.0.2.10") }, "unknown"},
		"the status is outdated":             {func(w *world) { w.vs.Generation, w.vs.Status.Conditions[0].Status = 2, "False" }, "unknown"},
		"no director announces":              {func(w *world) { w.ports["a"].Announced = false }, "NoDirector"},
		"no director runs":                   {func(w *world) { clear(w.ports); w.state.Pods = nil }, "NoDirector"},
		"a lone director's kernel may answer": {func(w *world) {
			w.ports, w.state.Pods, w.state.Directors[0].Status.Conditions[0].Type = nil, nil, v1alpha1.ConditionKernelAnswers
		}, "unknown"},
		"the standby is disconnected":   {func(w *world) { *w.probes["b"] = telemetry.Probe{Servers: []telemetry.ServerProbe{{Absent: true}}} }, "ok"},
		"the standby gets no ARP reply": {func(w *world) { w.probes["b"].Responders = nil }, "NotResolved"},
		"a broken server is not a firewall": {func(w *world) {
			w.probes["b"].Through, w.probes["a"].Servers[0].VIP, w.probes["a"].Firewall = telemetry.Silent, telemetry.Silent, &telemetry.Chain{Unreadable: true}
		}, "VIPMissing"},
		"forwarded packets vanish":            {func(w *world) { w.probes["b"].Through = telemetry.Silent }, "DroppedByNetwork"},
		"a lone director has a suspect chain": {func(w *world) { delete(w.ports, "b"); w.probes["a"].Firewall = &telemetry.Chain{} }, "unknown"},
		"a server routes the VIP back":        {func(w *world) { w.probes["a"].Servers[0].VIP = telemetry.RoutedBack }, "VIPMissing"},
		"a SYN flood beside real clients":     {func(w *world) { w.probes["a"].Servers[0].Routed = telemetry.Handshakes{HalfOpen: 900, Completed: 1} }, "ok"},
		"NAT with a wrong gateway":            {func(w *world) { w.vs.Spec.ForwardingMethod, w.ports["a"].Servers[0].Reason = "NAT", "NoReply: none" }, "NoReply"},
		"NAT to a closed port":                {func(w *world) { w.vs.Spec.ForwardingMethod, w.probes["a"].Servers[0].Direct = "NAT", telemetry.Refused }, "NotListening"},
		"a tunnel without an end":             {func(w *world) { w.vs.Spec.ForwardingMethod, w.probes["b"].Through = "TUN", telemetry.Silent }, "TunnelBroken"},
		"a secondary link is down":            {func(w *world) { notReady(w, "LinkDown") }, "LinkDown"},
		"kube-proxy refuses": {func(w *world) {
			w.vs.Spec.ServiceName = "web"
			w.Reader = drainedObject{}
			w.ports["a"].Proxied, w.ports["a"].Servers, w.probes["a"].Through, w.probes["b"].Through = true, nil, telemetry.Refused, telemetry.Refused
		}, "NoReadyEndpoints"},
		"a rejected VirtualServer has the same port": {func(w *world) {
			w.state.VirtualServers = append(w.state.VirtualServers, *w.vs.DeepCopy())
			w.state.VirtualServers[1].Status.Conditions[0].Status = "False"
		}, "ok"},
		"the address may be in a hidden namespace": {func(w *world) { w.state.VirtualServers, w.state.AllNamespaces = nil, false }, "unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			tc.change(w)
			report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
			if err != nil {
				t.Fatal(err)
			}
			got := string(report.Status)
			if problem := report.Paths[0].Problem; problem != nil {
				got = problem.Cause
				if problem.Command != remedies[name] || problem.Remedy == "" {
					t.Errorf("the remedy is %q: %q, want %q", problem.Remedy, problem.Command, remedies[name])
				}
			}
			if got != tc.want {
				t.Errorf("got %s, want %s: %+v", got, tc.want, report)
			}
		})
	}
}

func FuzzParseQuery(f *testing.F) {
	for text, want := range map[string]string{
		"192.0.2.1": "192.0.2.1", " 192.0.2.1:80 ": "192.0.2.1:80", "192.0.2.1:53/udp": "192.0.2.1:53/UDP", "[2001:DB8:0::1]": "2001:db8::1",
		"[2001:db8::1]:80": "[2001:db8::1]:80", "Service/web": "svc/web", "virtualserver.lvs-operator.io/web": "vs/web",
		"web": "", "vs/": "", "pod/web": "", "192.0.2.1:0": "", "192.0.2.1:65536": "", "192.0.2.0/24": "", "svc/a;b": "",
	} {
		if q, err := ParseQuery(text, "default"); (err != nil) != (want == "") || err == nil && q.String() != want {
			f.Errorf("ParseQuery(%q) = %s, %v, want %q", text, q, err, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		q, err := ParseQuery(text, "default")
		if again, _ := ParseQuery(q.String(), "default"); err == nil && again != q {
			t.Errorf("%+v becomes %+v", q, again)
		}
	})
}
