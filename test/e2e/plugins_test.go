//go:build e2e && plugins

package e2e

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/plugins"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

var calicoCheckout = flag.String("calico", "", "absolute path of a checkout of Calico whose programs are built")

// TestCilium changes the mode of one cluster. kube-proxy cannot return, so its mode is the first.
func TestCilium(t *testing.T) {
	cilium, err := plugins.NewCilium(t.Context(), newToolchain(t))
	noError(t, err)
	p := newPluginSite(t, &cilium.Plugin)
	noError(t, cilium.Install(t.Context(), p.lab))
	mode := func(name, values string, steps ...step) {
		t.Run(name, func(t *testing.T) {
			noError(t, cilium.Configure(t.Context(), p.lab, values))
			p.runSteps(t, steps...)
		})
	}
	const replaced, inBPF = "kubeProxyReplacement=true", "kubeProxyReplacement=true,bpf.masquerade=true"
	mode("kube-proxy", "kubeProxyReplacement=false", allClients, policyByAddress, policiesForPods, egress)
	mode("replacement", replaced, allClients, policyByAddress, policiesForPods, egress)
	mode("BPF host routing", inBPF, step{"delegation", (*pluginSite).delegates})
	mode("BPF masquerading", inBPF+",bpf.hostLegacyRouting=true", allClients, policyByAddress, egress, powerCut)
}

func TestCalico(t *testing.T) {
	calico, err := plugins.NewCalico(newToolchain(t), *calicoCheckout)
	noError(t, err)
	p := newPluginSite(t, &calico.Plugin)
	noError(t, calico.Install(t.Context(), p.lab))
	t.Run("IPIP", func(t *testing.T) {
		noError(t, calico.Configure(t.Context(), p.lab, plugins.IPIP))
		p.runSteps(t, allClients, policyByAddress, policiesForPods, egress, step{"node address", (*pluginSite).keepsCalicoAddress})
	})
	t.Run("VXLAN", func(t *testing.T) {
		noError(t, calico.Configure(t.Context(), p.lab, plugins.VXLAN))
		p.runSteps(t, allClients, policyByAddress, egress, powerCut)
	})
}

var (
	allClients      = step{"clients", (*pluginSite).servesAllClients}
	policyByAddress = step{"policy by address", (*pluginSite).enforcesIPBlock}
	policiesForPods = step{"policies for pods", (*pluginSite).treatsPodsLikeMetalLB}
	egress          = step{"egress", (*pluginSite).connectsFromVIP}
	// powerCut must be the last step on its cluster.
	powerCut = step{"power cut", (*pluginSite).survivesPowerCut}
)

func (p *pluginSite) servesAllClients(t *testing.T) {
	if slices.Contains(pluginValues(), cacheValue) {
		p.awaitFlowCache(t, v1alpha1.ReasonOtherDataPlane)
	}
	want := map[string]string{httpAddress(exampleVIP): "rs"}
	seen := map[string]string{}
	for _, service := range p.services {
		want[vipOf(service)] = serverOf(service)
		seen[vipOf(service)+"/client"] = "192.168.11.10"
	}
	for _, from := range p.clients() {
		p.awaitAnswers(t, from, want)
	}
	external := outsideClient(cluster.Client)
	p.awaitAnswers(t, external, seen)
	for _, service := range p.services {
		requester := &load.SerialClient{Address: vipOf(service), Network: "udp", Dial: p.lab.Dial(cluster.Client), Timeout: slowResponse}
		if sum := requester.Send(t.Context(), 3); sum.PerServer[serverOf(service)] != 3 {
			t.Errorf("3 datagrams to Service %s: %v, %v", service.Name, sum.PerServer, sum.Errors)
		}
	}
	// All VIPs have port 80, like the host port. The example's VIP is the lowest one.
	nodePort := fmt.Sprint(":", p.services["cluster-"+director1].Spec.Ports[0].NodePort)
	p.awaitAnswers(t, external, map[string]string{
		"192.168.11.21:80": "client-" + director1, "192.168.11.21" + nodePort: "web-" + director1, exampleVIP + nodePort: noAnswer,
	})
}

// delegates covers a mode in which the replies of pods bypass connection tracking.
func (p *pluginSite) delegates(t *testing.T) {
	p.create(t, &v1alpha1.VirtualServer{
		Namespace: "default", Name: "pods",
		Spec: v1alpha1.VirtualServerSpec{
			Addresses: []v1alpha1.IPAddress{"192.168.11.201"}, Ports: []v1alpha1.Port{{Port: cniPort}}, PodSelector: new(ofKind("web")),
		},
	})
	for _, from := range p.clients() {
		want := map[string]string{httpAddress(exampleVIP): "rs"}
		for _, node := range pluginNodes {
			want[vipOf(p.services["cluster-"+node])] = "web-" + node
		}
		if from.host == director1 && from.enter != "" {
			delete(want, httpAddress(exampleVIP)) // docs/guides/network-plugins.md states this limit.
		}
		p.awaitAnswers(t, from, want)
	}
	p.newEgressSite(t, "client").awaitEgress(t, v1alpha1.ReasonEgressUnsupported)
	local := p.services["local-"+director2]
	p.awaitWhy(t, vipOf(local), "TrafficPolicyLocal")
	p.awaitWhy(t, "vs/pods", `"remedy": "Cilium's BPF host routing`)
	await(t, time.Minute, func() string {
		noError(t, p.api.Get(t.Context(), client.ObjectKeyFromObject(local), local))
		pods := p.virtualServer(t, "pods").Status.Conditions
		if meta.IsStatusConditionTrue(local.Status.Conditions, v1alpha1.ConditionServiceReady) || meta.IsStatusConditionTrue(pods, v1alpha1.ConditionReady) {
			return fmt.Sprintf("a VIP that cannot work is Ready: %+v, %+v", local.Status.Conditions, pods)
		}
		return ""
	})
}

// keepsCalicoAddress gives an IPv6 VIP to a lone director, whose kernel answers for it.
func (p *pluginSite) keepsCalicoAddress(t *testing.T) {
	const vip = "fd00:11::200"
	p.createReady(t, newVirtualServer("ipv6", vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = []v1alpha1.RealServer{{Address: "fd00:11::135"}}
	}))
	p.awaitDirectorCondition(t, director1, v1alpha1.ConditionKernelAnswers, v1alpha1.ReasonAlone)
	p.awaitAnswers(t, outsideClient(cluster.Client), map[string]string{httpAddress(vip): cluster.RS1})
	pause(t, 4*plugins.CalicoPollInterval)
	var node corev1.Node
	noError(t, p.api.Get(t.Context(), client.ObjectKey{Name: director1}, &node))
	for annotation, want := range map[string]string{"IPv4Address": "192.168.11.21/24", "IPv6Address": "fd00:11::21/64"} {
		if got := node.Annotations["projectcalico.org/"+annotation]; got != want {
			t.Errorf("Calico has detected the address %q, want %s", got, want)
		}
	}
}

func (p *pluginSite) survivesPowerCut(t *testing.T) {
	p.labelDirector2(t, new("true"))
	p.awaitPair(t)
	noError(t, deploy.AwaitConnectionSync(t.Context(), p.api))
	active := p.awaitStableHolder(t)
	survivor := peerOf(active)
	want := map[string]string{
		httpAddress(exampleVIP): "rs", vipOf(p.services["cluster-"+survivor]): "web-" + survivor, vipOf(p.services["local-"+survivor]): "web-" + survivor,
	}
	p.awaitAnswers(t, outsideClient(cluster.Client), want)
	wantOpen := p.holdAll(t, cluster.Client, slices.Collect(maps.Keys(want))...)
	pause(t, 5*time.Second) // The kernel sends connections in batches, every 2 s.
	noError(t, p.lab.Kill(t.Context(), active))
	p.awaitHolder(t, survivor)
	wantOpen()
	for _, from := range p.clients() {
		if from.host != active {
			p.awaitAnswers(t, from, want)
		}
	}
}
