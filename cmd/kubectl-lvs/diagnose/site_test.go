package diagnose

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// site adds a Service, an agent, a firewall and traffic counters to a world.
type site struct {
	*world
	query   Query
	service *corev1.Service
	objects []client.Object
	// agent is the probe of the pod's node, if there is a pod.
	agent telemetry.Probe
	// admitted are the sources that the chain of director a accepts. It is nil if the director evaluates no senders.
	admitted []string
	// schedules makes IPVS count the probes.
	schedules bool
	// podIsIdle keeps the agent from counting them.
	podIsIdle bool
	readings  uint64
}

type change func(*site)

var podAddress = netip.MustParseAddrPort("10.244.0.5:80")

func (s *site) Ports(ctx context.Context, state *cluster.State, from []cluster.Reporter, vip netip.Addr) (cluster.Ports, []string) {
	s.readings++
	if s.schedules {
		s.ports["a"].Traffic = &telemetry.Traffic{Connections: s.readings}
	}
	all, _ := s.world.Ports(ctx, state, from, vip)
	var traffic telemetry.Traffic
	traffic.Sent = new(traffic.Received)
	if !s.podIsIdle {
		traffic.Received.Packets = s.readings
	}
	agent := cluster.Reporter{Component: cluster.Agent, Node: "worker"}
	if slices.Contains(from, agent) {
		all[agent] = []telemetry.Port{{Target: s.ports["a"].Target, Servers: []telemetry.Server{{Traffic: &traffic}}}}
	}
	return all, nil
}

func (s *site) Probe(
	ctx context.Context, state *cluster.State, from []cluster.Reporter, target telemetry.Target, senders telemetry.Senders,
) (map[cluster.Reporter]telemetry.Probe, []string) {
	if active := s.probes["a"]; s.admitted != nil {
		active.FirewallFor = map[netip.Addr]*telemetry.Chain{}
		for _, source := range append([]netip.Addr{senders.Client}, senders.Directors...) {
			active.FirewallFor[source] = active.Firewall
			if slices.ContainsFunc(s.admitted, func(text string) bool { return netip.MustParsePrefix(text).Contains(source) }) {
				active.FirewallFor[source] = nil
			}
		}
	}
	s.probes["worker"] = &s.agent
	return s.world.Probe(ctx, state, from, target, senders)
}

// runSite diagnoses a healthy site after the changes, which it applies in order.
func runSite(t *testing.T, changes []change) Report {
	t.Helper()
	s := &site{world: newWorld(), service: &corev1.Service{Namespace: "shop", Name: "web"}}
	s.query.Target.VIP = s.ports["a"].VIP
	s.state.Directors[0].Status.Addresses = []string{"192.0.2.21/24", "2001:db8::21/64"}
	s.state.Directors[1].Status.Addresses = []string{"192.0.2.22/24", "2001:db8::22/64"}
	s.probes["a"].Servers[0].OtherPort = telemetry.Refused
	for _, apply := range changes {
		apply(s)
	}
	byNode := func(pod client.Object) []string { return []string{pod.(*corev1.Pod).Spec.NodeName} }
	s.Reader = fake.NewClientBuilder().WithObjects(s.service).WithObjects(s.objects...).WithIndex(&corev1.Pod{}, "spec.nodeName", byNode).Build()
	report, err := Run(t.Context(), s, &s.state, s.query)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// describe returns the cause or else the status, and the text of the first path.
func describe(report Report) (result, text string) {
	path := report.Paths[0]
	text = fmt.Sprintln(path.Steps, path.Summary, path.Problem)
	if path.Problem != nil {
		return path.Problem.Cause, text
	}
	return string(report.Status), text
}

func overIPv6(s *site) {
	s.vs.Spec.Addresses[0] = "2001:db8::1"
	s.query.Target.VIP = netip.MustParseAddr("2001:db8::1")
	for _, port := range s.ports {
		port.VIP = s.query.Target.VIP
	}
}

func overUDP(s *site) {
	s.vs.Spec.Ports[0].Protocol = v1alpha1.ProtocolUDP
	for node, port := range s.ports {
		port.Protocol = "UDP"
		s.probes[node].Through = ""
		s.probes[node].Servers[0].VIP = ""
	}
}

func ofService(s *site) {
	s.vs.Labels = map[string]string{v1alpha1.LabelService: "web"}
	s.vs.Spec.ServiceName = "web"
	s.service.Spec.Ports = []corev1.ServicePort{{Port: 80, NodePort: 30080, TargetPort: intstr.FromString("htpp")}}
}

// withPod makes the real server a node with one pod.
func withPod(s *site) {
	port := s.ports["a"]
	port.Servers[0].Kind = telemetry.Node
	pod := telemetry.Server{Kind: telemetry.RealServer, Address: podAddress, Pod: "web-1", Weight: 1, Via: port.Servers[0].Address.Addr()}
	port.Servers = append(port.Servers, pod)
	s.agent.Servers = []telemetry.ServerProbe{{Address: podAddress, Direct: telemetry.Accepted}}
	s.state.RealServerNodes = []v1alpha1.RealServerNode{{
		Name:   "worker",
		Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.9/24"}, VirtualServers: []string{"shop/web"}},
	}}
}

// singleNode removes the standby, so that only the agent can probe the pod.
func singleNode(s *site) {
	withPod(s)
	s.state.Directors = s.state.Directors[:1]
	s.probes["a"].Servers[0] = telemetry.ServerProbe{Address: s.ports["a"].Servers[0].Address}
}

func withIPBlock(s *site) {
	name := metav1.ObjectMeta{Namespace: "shop", Name: "web-1"}
	policy := &networkingv1.NetworkPolicy{ObjectMeta: name}
	policy.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{}}}}}
	s.objects = append(s.objects, policy, &corev1.Pod{ObjectMeta: name})
}

// standbyGetsNoReply loses the connection that standby b opens to the VIP, through the active director.
func standbyGetsNoReply(s *site) { s.probes["b"].Through = telemetry.Silent }

func serverIgnores(nodes ...string) change {
	return func(s *site) {
		standbyGetsNoReply(s)
		for _, node := range nodes {
			s.probes[node].Servers[0].VIP = telemetry.Silent
		}
	}
}

func agentGets(reply telemetry.Reply) change {
	return func(s *site) { s.agent.Servers[0].Direct = reply }
}

// firewallAdmits gives the active director a firewall that drops all other sources. Without sources, the
// director reports the chain but evaluates no source.
func firewallAdmits(sources ...string) change {
	return func(s *site) {
		s.probes["a"].Firewall = &telemetry.Chain{Name: "chain input", Command: "ufw allow"}
		s.admitted = sources
	}
}

func fromClient(addr string) change {
	return func(s *site) { s.query.Client = netip.MustParseAddr(addr) }
}

func toPort(port uint16) change { return func(s *site) { s.query.Target.Port = port } }

// halfOpenBehindRouter adds connections from clients behind a router that have not completed their handshakes.
func halfOpenBehindRouter(connections int) change {
	return func(s *site) { s.probes["a"].Servers[0].Routed.HalfOpen = connections }
}

// halfOpenOnLink does the same for clients on the directors' network.
func halfOpenOnLink(connections int) change {
	return func(s *site) { s.probes["a"].Servers[0].OnLink.HalfOpen = connections }
}
