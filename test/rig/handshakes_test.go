//go:build rig

package rig

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/health/passive"
)

// handshakeBound is the promised time from the first failed attempt to the condition.
const handshakeBound = 30 * time.Second

// handshakeCase is a Service with the ports 80 and 8000, or without a pod a VirtualServer of hosts.
// Its faults concern only port 80.
type handshakeCase struct {
	name, vip  string
	pod        *corev1.Pod
	targetPort int32
	// before connects once before the faults begin, and clients keep connecting afterward.
	before  string
	clients []string
	want    string
}

func TestFailingHandshakes(t *testing.T) {
	rigtest.Long(t)
	r := rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].Name = "services"
		spec.Allow[0].Services = v1alpha1.ServicesAutomatic
	})
	first := r.AddDirector(t)
	worker := r.AddNode(t, network.Worker(1), nil)
	first.Agent.Start(t)
	worker.Agent.Start(t)
	worker.Manager.Start(t)
	labels := map[string]string{"app": "web"}
	cases := handshakeCases(first.AddDualStackPod(t, "local", labels), worker.AddDualStackPod(t, "remote", labels))
	for _, c := range cases {
		c.create(t, r)
	}
	r.AwaitHolder(t, first)
	second := r.AddDirector(t)
	r.AwaitCandidates(t)
	for _, director := range []*rigtest.Node{first, second} {
		ipOn(t, director.Name, "route replace 10.244.31.0/24 via "+worker.IP())
	}
	awaitOutput(t, time.Minute, first.Name, "nft list chain inet lvs-operator handshakes", "goto", true)
	for _, c := range cases {
		c.prepare(t, r)
	}

	repair := breakHandshakes(t, first, worker)
	startHandshakeClients(t, cases)
	awaitHandshakes(t, r, cases)
	time.Sleep(5 * time.Second) // A false report could be a poll later.
	for _, c := range cases {
		c.wantEvents(t, r)
	}
	wantAgreeingOverviews(t, r, first)

	t.Log("Repairing all but the target ports")
	repair()
	for i := range cases {
		if cases[i].targetPort == 0 {
			cases[i].want = ""
		}
	}
	awaitHandshakes(t, r, cases)

	t.Log("Cutting the active director's power")
	first.PowerOff(t)
	r.AwaitHolder(t, second)
	awaitHandshakes(t, r, []handshakeCase{{name: cases[0].name, pod: cases[0].pod}})
	awaitHandshakes(t, r, cases[:2])
}

// wantAgreeingOverviews expects that a wrong targetPort shows everywhere, and that only certain failures can page.
func wantAgreeingOverviews(t *testing.T, r *rigtest.Rig, active *rigtest.Node) {
	t.Helper()
	for name, want := range map[string]string{"target-port-192-168-11-200": v1alpha1.ReasonTargetPortClosed, "scanned-192-168-11-203": "Healthy"} {
		if got := r.VirtualServer(t, name).Status.Display.Health; got != want {
			t.Errorf("the column HEALTH of %s is %q, want %q", name, got, want)
		}
	}
	wantLVS(t, "status", 0, `192.168.11.200:80/TCP .*TargetPortClosed`, `192.168.11.200:8000/TCP .*Healthy`)
	wantLVS(t, "check", 0, `warning .*TargetPortClosed on .*192.168.11.200:80/TCP`)
	metrics := active.Director.Metrics(t)
	for reason, want := range map[string]float64{v1alpha1.ReasonTargetPortClosed: 2, v1alpha1.ReasonClientsUnanswered: 0} {
		if got := metrics[`lvs_director_failing_ports{reason="`+reason+`"}`]; got != want {
			t.Errorf("%v ports are failing with %s, want %v", got, reason, want)
		}
	}
}

func handshakeCases(local, remote *corev1.Pod) []handshakeCase {
	const (
		closed  = v1alpha1.ReasonTargetPortClosed
		stopped = v1alpha1.ReasonHandshakesStopped
		unknown = v1alpha1.ReasonClientsUnanswered
	)
	near := []string{network.Client}
	far := []string{network.Far}
	return []handshakeCase{
		{name: "target-port", vip: "192.168.11.200", pod: remote, targetPort: 81, clients: near, want: closed},
		{name: "working", vip: "192.168.11.201", pod: remote, clients: near},
		{name: "idle", vip: "192.168.11.202", pod: remote, before: network.Client},
		{name: "scanned", vip: "192.168.11.203", pod: remote, before: network.Client},
		{name: "policy", vip: "192.168.11.204", pod: remote, before: network.Client, clients: near, want: stopped},
		{name: "some-refused", vip: "192.168.11.205", pod: remote, before: network.Far, clients: []string{network.Client, network.Far}},
		{name: "admitted-idle", vip: "192.168.11.206", pod: remote, before: network.Client, clients: far, want: unknown},
		{name: "anti-spoofing", vip: "192.168.11.207", pod: remote, before: network.Client, clients: near, want: stopped},
		{name: "same-node", vip: "fd00:11::201", pod: local, before: network.Client, clients: near, want: stopped},
		{name: "same-node-port", vip: "fd00:11::202", pod: local, targetPort: 81, clients: near, want: closed},
		{name: "rejected", vip: "192.168.11.208", pod: remote, targetPort: 82, clients: far, want: unknown},
		{name: "hosts", vip: webVIP, before: network.Client, clients: near, want: stopped},
	}
}

func breakHandshakes(t *testing.T, director, worker *rigtest.Node) (repair func()) {
	t.Helper()
	faults := []struct{ host, family, hook, rules string }{
		{worker.Name, "ip", "forward", "ct original ip daddr 192.168.11.204 ct original proto-dst 80 drop; " +
			"ct original ip daddr 192.168.11.205-192.168.11.206 ip saddr 192.168.12.10 drop; tcp dport 82 reject"},
		{director.Name, "ip6", "forward", "ct original ip6 daddr fd00:11::201 ct original proto-dst 80 drop"},
		{"", "bridge", "forward", "ether saddr " + director.MAC + " ip daddr 192.168.11.207 ip saddr != " + director.IP() + " tcp dport 80 drop"},
		{network.RS1, "ip", "input", "ip daddr " + webVIP + " drop"},
		{network.RS2, "ip", "input", "ip daddr " + webVIP + " drop"},
	}
	for _, f := range faults {
		rigtest.Sh(t, f.host, fmt.Sprintf("nft 'table %s fault { chain c { type filter hook %s priority 0; meta l4proto tcp %s; }; }'",
			f.family, f.hook, f.rules))
	}
	repair = sync.OnceFunc(func() {
		for _, f := range faults {
			_, err := network.Run(context.Background(), f.host, "", "nft", "delete", "table", f.family, "fault")
			rigtest.Must(t, err)
		}
	})
	t.Cleanup(repair)
	return repair
}

func startHandshakeClients(t *testing.T, cases []handshakeCase) {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	keepTrying := func(attempt func() error) {
		clients.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(2 * time.Second) {
				_ = attempt()
			}
		})
	}
	for _, c := range cases {
		for _, host := range c.clients {
			keepTrying(func() error { return c.connect(t, host, "80") })
		}
		if c.want != "" && c.pod != nil {
			keepTrying(func() error { return c.connect(t, network.Client, "8000") })
		}
		if c.name == "scanned" {
			synScan := func() error { return passive.Probe(netip.MustParseAddrPort(rigtest.HTTP(c.vip))) }
			keepTrying(func() error { return network.Do(network.Client, synScan) })
		}
	}
}

func (c handshakeCase) connect(t *testing.T, host, port string) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	conn, err := network.Dial(host)(ctx, "tcp", net.JoinHostPort(c.vip, port))
	if err != nil {
		return err
	}
	return conn.Close()
}

func (c handshakeCase) create(t *testing.T, r *rigtest.Rig) {
	t.Helper()
	if c.pod == nil {
		r.Serve(t, rigtest.Web(c.name, c.vip))
		return
	}
	family := corev1.IPv4Protocol
	address := c.pod.Status.PodIP
	if strings.Contains(c.vip, ":") {
		family = corev1.IPv6Protocol
		address = c.pod.Status.PodIPs[1].IP
	}
	r.Create(t, &discoveryv1.EndpointSlice{
		Namespace: "default", Name: c.name, Labels: map[string]string{discoveryv1.LabelServiceName: c.name},
		AddressType: discoveryv1.AddressType(family),
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Port: new(cmp.Or(c.targetPort, 80))}, {Name: new("other"), Port: new(int32(80))}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{address}, NodeName: &c.pod.Spec.NodeName,
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: c.pod.Namespace, Name: c.pod.Name, UID: c.pod.UID},
		}},
	})
	r.Create(t, &corev1.Service{
		Namespace: "default", Name: c.name, Annotations: map[string]string{v1alpha1.AnnotationAddresses: c.vip},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: c.pod.Labels, IPFamilies: []corev1.IPFamily{family},
			Ports: []corev1.ServicePort{{Name: "http", Port: 80}, {Name: "other", Port: 8000}},
		},
	})
}

func (c handshakeCase) prepare(t *testing.T, r *rigtest.Rig) {
	t.Helper()
	c.want = ""
	rigtest.Eventually(t, time.Minute, func() error { return c.checkStatus(t, r) })
	if c.before != "" {
		rigtest.Eventually(t, time.Minute, func() error { return c.connect(t, c.before, "80") })
	}
}

func (c handshakeCase) checkStatus(t *testing.T, r *rigtest.Rig) error {
	t.Helper()
	var conditions []metav1.Condition
	var prefix, got string
	if c.pod == nil {
		conditions = r.VirtualServer(t, c.name).Status.Conditions
	} else {
		var service corev1.Service
		rigtest.Must(t, r.API.Get(t.Context(), client.ObjectKey{Namespace: "default", Name: c.name}, &service))
		conditions = service.Status.Conditions
		prefix = "lvs-operator.io/"
	}
	if found := meta.FindStatusCondition(conditions, prefix+v1alpha1.ConditionHandshakesComplete); found != nil {
		got = found.Reason
	}
	if got != c.want || !meta.IsStatusConditionTrue(conditions, prefix+v1alpha1.ConditionReady) {
		return fmt.Errorf("%s has the conditions %+v, want Ready and the reason %q", c.name, conditions, c.want)
	}
	return nil
}

func awaitHandshakes(t *testing.T, r *rigtest.Rig, cases []handshakeCase) {
	t.Helper()
	start := time.Now()
	for _, c := range cases {
		rigtest.Eventually(t, handshakeBound-time.Since(start), func() error { return c.checkStatus(t, r) })
	}
	t.Logf("%d statuses are as expected after %s", len(cases), time.Since(start))
}

// wantEvents expects one event on each of the case's objects, or none without a condition.
func (c handshakeCase) wantEvents(t *testing.T, r *rigtest.Rig) {
	t.Helper()
	var events corev1.EventList
	rigtest.Must(t, r.API.List(t.Context(), &events, client.InNamespace("default")))
	count := 0
	for _, event := range events.Items {
		if !strings.Contains(event.Message, "no handshake completes on "+rigtest.HTTP(c.vip)) {
			continue
		}
		count++
		warns := event.Type == corev1.EventTypeWarning
		undecided := c.want == v1alpha1.ReasonClientsUnanswered
		if event.Reason != c.want || warns == undecided || strings.Contains(event.Message, ":8000") {
			t.Errorf("%s has the unexpected event %s %s: %s", c.name, event.Type, event.Reason, event.Message)
		}
	}
	objects := 2
	if c.pod == nil {
		objects = 1
	}
	if c.want != "" && count != objects {
		t.Errorf("%s has %d events, want %d", c.name, count, objects)
	}
}
