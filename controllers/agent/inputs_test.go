package agent

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

// A gate that opens too early lets a rollout delete the old pods, and one that never opens stops the rollout.
func TestWhichPodsHaveTheirGateOpened(t *testing.T) {
	const open, waiting = "True Prepared", "False NotPrepared"
	for name, tc := range map[string]struct {
		change func(*corev1.Pod, *corev1.Service)
		want   string
	}{
		"a pod that its Service does not list yet": {change: func(*corev1.Pod, *corev1.Service) {}, want: waiting},
		"a Service for other pods":                 {change: func(_ *corev1.Pod, s *corev1.Service) { s.Spec.Selector["app"] = "other" }, want: open},
		"a Service that gets no endpoints":         {change: func(_ *corev1.Pod, s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeExternalName }, want: open},
		"a pod without the gate":                   {change: func(p *corev1.Pod, _ *corev1.Service) { p.Spec.ReadinessGates = nil }},
		"a pod without an address":                 {change: func(p *corev1.Pod, _ *corev1.Service) { p.Status.PodIPs = nil }},
		"a finished pod":                           {change: func(p *corev1.Pod, _ *corev1.Service) { p.Status.Phase = corev1.PodSucceeded }},
		"a terminating pod": {change: func(p *corev1.Pod, _ *corev1.Service) {
			p.DeletionTimestamp, p.Finalizers = new(metav1.Now()), []string{"example.com/hold"}
		}},
	} {
		web := pod("web", "web")
		vs, service := serviceServer("by-service", "web", "web", "192.0.2.2")
		tc.change(web, service)
		f := newFixture(t, web, selectorServer("web", "web", "192.0.2.1"), vs, service)
		if f.reconcileAfter(0); f.gate("web") != tc.want {
			t.Errorf("%s: the gate is %q, want %q", name, f.gate("web"), tc.want)
		}
	}
}

// The node's own clients use these pods while the local ones are unready.
func TestWhichEndpointsAreRemotePods(t *testing.T) {
	local, remote, unready, host := pod("local", "web"), pod("remote", "web"), pod("unready", "web"), pod("host", "web")
	slice := endpoints("web", local, remote, unready, host)
	slice.Endpoints[2].Conditions.Ready, slice.Endpoints[3].TargetRef = new(false), nil
	vs, _ := serviceServer("web", "web", "web", "192.0.2.1")
	f := newFixture(t, local, vs, slice, endpoints("unused", local, remote))
	in := &inputs{}
	var err error
	if in.clusterInputs, err = readCluster(t.Context(), f.api); err != nil {
		t.Fatal(err)
	}
	if err := in.read(t.Context(), f.api); err != nil {
		t.Fatal(err)
	}
	podsOf := func(byService map[types.NamespacedName][]endpointslice.Endpoint) (pods []types.UID) {
		for _, all := range byService {
			for _, e := range all {
				pods = append(pods, e.Pod)
			}
		}
		return pods
	}
	if diff := cmp.Diff([][]types.UID{{local.UID}, {remote.UID}}, [][]types.UID{podsOf(in.endpoints), podsOf(in.remote)}); diff != "" {
		t.Errorf("local and remote pods (-want +got):\n%s", diff)
	}
}

func TestWhichPodsAreBridgedToTheDirectorsNetwork(t *testing.T) {
	at := func(address string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(address)} }
	in := &inputs{planPods: []plan.Pod{
		{Addresses: at("192.0.2.9")},
		{Addresses: at("192.0.2.7")},
		{Addresses: at("192.0.2.9"), Terminating: true},
		{Addresses: at("192.0.2.31"), HostNetwork: true},
		{Addresses: at("192.0.2.8"), Finished: true},
		{Addresses: at("10.1.0.1")},
	}}
	got := in.podAddressesIn([]netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")})
	if want := slices.Concat(at("192.0.2.7"), at("192.0.2.9")); !slices.Equal(got, want) {
		t.Errorf("bridged pods = %v, want %v", got, want)
	}
}

// Events of pods are frequent, and must not make the agent read all VirtualServers.
func TestWhenTheClusterIsReadAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		event client.Object
		after time.Duration
		want  bool
	}{
		"a pod":             {event: &corev1.Pod{}},
		"an EndpointSlice":  {event: &discoveryv1.EndpointSlice{}},
		"a VirtualServer":   {event: &v1alpha1.VirtualServer{}, want: true},
		"a periodic resync": {event: &corev1.Pod{}, after: resyncInterval, want: true},
	} {
		f, cache := newFixture(t), &clusterCache{watched: true}
		if _, err := cache.get(t.Context(), f.api, f.now); err != nil {
			t.Fatal(err)
		}
		f.create(selectorServer("web", "web", "192.0.2.1"))
		cache.changed(tc.event)
		if in, err := cache.get(t.Context(), f.api, f.now.Add(tc.after)); err != nil || len(in.servers) > 0 != tc.want {
			t.Errorf("after %s: %d VirtualServers and the error %v, want a new read: %t", name, len(in.servers), err, tc.want)
		}
	}
}

func TestFailedReadOfTheClusterIsNotKept(t *testing.T) {
	f, cache := newFixture(t, selectorServer("web", "web", "192.0.2.1")), &clusterCache{watched: true}
	for _, fails := range []bool{false, true} {
		cache.changed(&v1alpha1.VirtualServer{})
		f.liveFails = fails
		if _, err := cache.get(t.Context(), f.controller.Live, f.now); (err != nil) != fails {
			t.Fatalf("the error is %v, want one: %t", err, fails)
		}
	}
	f.liveFails = false
	if in, err := cache.get(t.Context(), f.controller.Live, f.now); err != nil || len(in.servers) != 1 {
		t.Errorf("the retry returns %d VirtualServers and the error %v, want one", len(in.servers), err)
	}
}

func TestTakeoverWakesAgentsOnlyIfTheDirectorLacksAModule(t *testing.T) {
	for module, want := range map[string]bool{"nft_dup_ipv4": true, "nft_socket": false} {
		before, after := egressDirector("lb-1", "192.0.2.250"), egressDirector("lb-1", "192.0.2.250", 0)
		before.Status.MissingModules = []v1alpha1.MissingModule{{Name: module}}
		after.Status.MissingModules, after.ResourceVersion, after.Generation = before.Status.MissingModules, "2", 2
		if got := changed(directorInputs).Update(event.UpdateEvent{ObjectOld: slimDirector(before), ObjectNew: slimDirector(after)}); got != want {
			t.Errorf("without %s, a takeover causes a reconcile: %t, want %t", module, got, want)
		}
	}
}

// A pod that is missing from the status loses its traffic, and one that is wrongly listed drops it.
func TestWhatANewAgentKeepsOfThePreviousStatus(t *testing.T) {
	kept, removed := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	previous := []v1alpha1.PreparedPod{{UID: "web", Sandbox: "old", Addresses: []string{kept.String(), removed.String()}}}
	desired := desiredPods{"web": {Pod: podstate.Pod{VIPs: []podstate.VIP{{Addr: kept}}}}}
	for name, tc := range map[string]struct {
		report podstate.Report
		want   []netip.Addr
	}{
		"a pod that is not inspected yet": {want: []netip.Addr{kept}},
		"the same sandbox":                {report: podstate.Report{Sandbox: "old"}, want: []netip.Addr{kept}},
		"a new sandbox":                   {report: podstate.Report{Sandbox: "new"}},
		"a network stack of its own":      {report: podstate.Report{Sandbox: "old", OwnStack: true}},
		"a complete report":               {report: podstate.Report{Sandbox: "old", VIPs: []netip.Addr{kept, removed}}, want: []netip.Addr{kept, removed}},
	} {
		reports := map[types.UID]podstate.Report{"web": tc.report}
		if carryOver(reports, previous, desired); !slices.Equal(reports["web"].VIPs, tc.want) {
			t.Errorf("%s has the VIPs %v, want %v", name, reports["web"].VIPs, tc.want)
		}
	}
}

func TestVIPLingersOnAPodForTheLongestDrain(t *testing.T) {
	for want, drain := range map[time.Duration]*v1alpha1.Drain{
		defaultDrainTimeout: {UDPFlows: v1alpha1.UDPFlowsKeep},
		time.Hour:           {Timeout: &metav1.Duration{Duration: time.Hour}},
	} {
		web, mail := selectorServer("web", "web", "192.0.2.1"), selectorServer("mail", "web", "192.0.2.1")
		web.Spec.Drain, mail.Spec.Ports[0].Port = drain, 25
		f := newFixture(t, pod("web", "web"), web, mail)
		f.reconcileAfter(0)
		if vips := f.agent.history[0][0].VIPs; len(vips) != 1 || vips[0].Linger != want+maxDirectorLag {
			t.Errorf("the pod's VIPs are %+v, want one that lingers for %s", vips, want+maxDirectorLag)
		}
	}
}

// recordingFlowCache is a FlowCache that keeps its desired state.
type recordingFlowCache struct{ desired flowcache.Desired }

func (c *recordingFlowCache) SetDesired(desired flowcache.Desired) { c.desired = desired }
func (*recordingFlowCache) Status() (none flowcache.Status)        { return none }

func TestFlowCacheGetsTheServicesThatAWorkerForwards(t *testing.T) {
	dns, other := selectorServer("dns", "dns", "192.0.2.1"), selectorServer("other", "other", "192.0.2.2")
	dns.Spec.ForwardingMethod, dns.Spec.Ports[0].Protocol = v1alpha1.ForwardingMethodNode, v1alpha1.ProtocolUDP
	f, cache := newFixture(t, pod("dns", "dns"), dns, other), &recordingFlowCache{}
	f.controller.FlowCache = cache
	f.reconcileAfter(0)
	want := map[flowcache.Service]bool{{VIP: netip.MustParseAddr("192.0.2.1"), Ports: netstate.PortRange{Protocol: netstate.UDP, First: 80, Last: 80}}: true}
	if diff := cmp.Diff(want, cache.desired.Services, sameAddresses); diff != "" {
		t.Errorf("services (-want +got):\n%s", diff)
	}
}

// Cached flows bypass the node's rules, so the cache must know which pods have stopped getting traffic.
func TestFlowCacheKnowsWhichUDPPodsAreInService(t *testing.T) {
	applied := nodeplan.New()
	add := func(address string, protocol netstate.Protocol, inService bool) {
		addr, service := netip.MustParseAddr(address), netstate.ServiceKey{Protocol: protocol, Port: uint16(len(applied.Endpoints))}
		applied.Endpoints[netstate.DestinationKey{Service: service, Addr: addr}] = nodeplan.Endpoint{}
		if inService {
			applied.Services[service] = netstate.Backends{Pods: []netstate.Backend{{Addr: addr}}}
		}
	}
	add("10.1.0.1", netstate.UDP, true)
	add("10.1.0.2", netstate.UDP, false)
	add("10.1.0.3", netstate.TCP, true)
	if got, want := fmt.Sprint(desiredFlowCache(&inputs{}, applied).Pods), "map[10.1.0.1:true 10.1.0.2:false]"; got != want {
		t.Errorf("pods = %s, want %s", got, want)
	}
}

// An agent that never becomes ready stops the rollout of its DaemonSet.
func TestAgentIsReadyOnceItHasADesiredState(t *testing.T) {
	f, ready := newFixture(t), false
	f.controller.OnSynced = func() { ready = len(f.agent.history) > 0 }
	if f.reconcileAfter(0); !ready {
		t.Error("the agent is not ready after its first reconciles")
	}
}

// Such a plugin loses the replies of pods, but not those of the node itself.
func TestNodeStaysARealServerDespiteItsNetworkPlugin(t *testing.T) {
	f, node := fakeForwarder(nil, time.Now), plan.NodeServer("node-a", nil, nil, nil)
	f.monitors.cilium.problem, f.last.applied = "BPF host routing", nodeplan.New()
	add := func(name, pod string, uid types.UID) types.NamespacedName {
		vs, key := types.NamespacedName{Namespace: "shop", Name: name}, netstate.DestinationKey{Port: uint16(len(f.last.applied.Endpoints))}
		f.last.applied.Endpoints[key] = nodeplan.Endpoint{VirtualServer: vs, Pod: pod}
		f.last.applied.VirtualServers[vs], f.last.applied.Pods[uid] = struct{}{}, struct{}{}
		return vs
	}
	add("pods", "web", "uid-web")
	add("ingress", node.Name.Name, node.UID)
	add("api", node.Name.Name, node.UID)
	delete(f.last.applied.VirtualServers, add("without-tunnel", node.Name.Name, node.UID))
	outcome := f.outcome()
	want := [][]string{{"shop/api", "shop/ingress"}, {string(node.UID)}}
	if diff := cmp.Diff(want, [][]string{outcome.ForwardedVirtualServers, outcome.ForwardedPods}); diff != "" {
		t.Errorf("forwarded VirtualServers and pods (-want +got):\n%s", diff)
	}
}
