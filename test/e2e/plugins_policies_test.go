//go:build e2e && plugins

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

func ofKind(kind string) metav1.LabelSelector {
	return metav1.LabelSelector{MatchLabels: map[string]string{"kind": kind}}
}

func policyWith(spec networkingv1.NetworkPolicySpec) *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{Namespace: "default", Name: "restricted", Spec: spec}
}

func ingressFrom(peer networkingv1.NetworkPolicyPeer) *networkingv1.NetworkPolicy {
	return policyWith(networkingv1.NetworkPolicySpec{
		PodSelector: ofKind("web"), Ingress: []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{peer}}},
	})
}

// enforcesIPBlock admits one external client. No path through a VIP may admit another client or a pod.
func (p *pluginSite) enforcesIPBlock(t *testing.T) {
	p.createForTest(t, ingressFrom(networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: "192.168.11.10/32"}}))
	admitted, refused := map[string]string{}, map[string]string{}
	for _, node := range pluginNodes {
		address := vipOf(p.services["cluster-"+node])
		admitted[address] = "web-" + node
		refused[address] = noAnswer
	}
	for _, from := range append([]serviceClient{outsideClient(cluster.Far)}, p.pods...) {
		p.awaitAnswers(t, from, refused)
	}
	p.awaitAnswers(t, outsideClient(cluster.Client), admitted)
	p.awaitWhy(t, vipOf(p.services["cluster-"+director2]), "NetworkPolicy restricted admits only some addresses")
}

// treatsPodsLikeMetalLB compares with Services that are left to the cluster's service proxy, as MetalLB
// leaves all of its Services.
func (p *pluginSite) treatsPodsLikeMetalLB(t *testing.T) {
	noError(t, p.deployment.Install(t.Context(), append(pluginValues(), "services.internalClients=ClusterProxy")...))
	defer func() { noError(t, p.deployment.Install(t.Context(), pluginValues()...)) }()
	var ours, references []string
	all := map[string]string{}
	for _, node := range pluginNodes {
		reference := serviceOfNode("reference", node)
		reference.Annotations = map[string]string{v1alpha1.AnnotationForwardingMethod: string(v1alpha1.ForwardingMethodClusterProxy)}
		p.createForTest(t, reference)
		for _, service := range []*corev1.Service{reference, p.services["cluster-"+node]} {
			p.awaitIngress(t, service, corev1.LoadBalancerIPModeVIP)
			all[vipOf(service)] = "web-" + node
		}
		ours = append(ours, vipOf(p.services["cluster-"+node]))
		references = append(references, vipOf(reference))
	}
	for _, from := range p.clients() {
		p.awaitAnswers(t, from, all)
	}
	t.Run("ingress", func(t *testing.T) {
		p.createForTest(t, ingressFrom(networkingv1.NetworkPolicyPeer{PodSelector: new(ofKind("client"))}))
		// A refused connection shows that the policy is in force.
		for _, node := range pluginNodes {
			p.awaitAnswers(t, outsideClient(cluster.Client), map[string]string{vipOf(p.services["local-"+node]): noAnswer})
		}
		p.wantSameAnswers(t, ours, references)
	})
	t.Run("egress", func(t *testing.T) {
		p.createForTest(t, policyWith(networkingv1.NetworkPolicySpec{
			PodSelector: ofKind("client"), PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
			Egress: []networkingv1.NetworkPolicyEgressRule{{To: []networkingv1.NetworkPolicyPeer{{PodSelector: new(ofKind("web"))}}}},
		}))
		for _, from := range p.pods {
			p.awaitAnswers(t, from, map[string]string{httpAddress(rs1): noAnswer})
		}
		p.wantSameAnswers(t, ours, references)
	})
}

func (p *pluginSite) wantSameAnswers(t *testing.T, ours, references []string) {
	t.Helper()
	for _, from := range p.pods {
		await(t, time.Minute, func() string {
			answers, err := p.request(t.Context(), from, slices.Concat(ours, references))
			noError(t, err)
			if got, want := answers[:len(ours)], answers[len(ours):]; !slices.Equal(got, want) {
				return fmt.Sprintf("%s gets %q, but %q from the references", from.name, got, want)
			}
			t.Logf("%s gets %q from both", from.name, answers[:len(ours)])
			return ""
		})
	}
}

// connectsFromVIP covers new pods, and then running pods under a policy that admits nothing and allows one server.
func (p *pluginSite) connectsFromVIP(t *testing.T) {
	e := p.newEgressSite(t, "client")
	wantEchoes(t, e.callFromVIP(t, pluginNodes...))
	allowed, forbidden := rs1+"/client", rs2+"/client"
	for _, pod := range p.pods {
		p.awaitAnswers(t, pod, map[string]string{allowed: e.vip, forbidden: e.vip, vipOf(p.services["cluster-"+director2]): "web-"})
	}
	p.createForTest(t, policyWith(networkingv1.NetworkPolicySpec{
		PodSelector: ofKind("client"),
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
		Egress: []networkingv1.NetworkPolicyEgressRule{{
			To: []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: rs1 + "/32"}}},
		}},
	}))
	for _, pod := range p.pods {
		p.awaitAnswers(t, pod, map[string]string{allowed: e.vip, forbidden: noAnswer})
	}
}
