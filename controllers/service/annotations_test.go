package service

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

func TestAnnotationsOfOtherLoadBalancers(t *testing.T) {
	for name, tc := range map[string]struct {
		annotations    []string
		loadBalancerIP string
		unread         bool
		// warning is a part of the only warning, or empty if there must be none.
		want, warning string
	}{
		"MetalLB":             {annotations: []string{"metallb.io/loadBalancerIPs", " 192.0.2.7 "}, want: "192.0.2.7"},
		"MetalLB's old name":  {annotations: []string{"metallb.universe.tf/loadBalancerIPs", "192.0.2.7"}, want: "192.0.2.7"},
		"both names, equal":   {annotations: []string{"metallb.universe.tf/loadBalancerIPs", "192.0.2.7", "metallb.io/loadBalancerIPs", "192.0.2.7"}, want: "192.0.2.7"},
		"both names, unequal": {annotations: []string{"metallb.universe.tf/loadBalancerIPs", "192.0.2.8", "metallb.io/loadBalancerIPs", "192.0.2.7"}, want: "192.0.2.7", warning: "metallb.universe.tf/loadBalancerIPs"},
		"ours first":          {annotations: []string{v1alpha1.AnnotationAddresses, "192.0.2.7", "purelb.io/addresses", "192.0.2.8"}, want: "192.0.2.7", warning: "purelb.io/addresses"},
		"our list":            {annotations: []string{v1alpha1.AnnotationAddresses, "192.0.2.7,192.0.2.8"}, want: "192.0.2.7"},
		"Cilium's list":       {annotations: []string{"lbipam.cilium.io/ips", "192.0.2.7,192.0.2.8"}, want: "192.0.2.7", warning: "one address of each family"},
		"another family":      {annotations: []string{"purelb.io/addresses", "192.0.2.7,2001:db8::1"}, want: "192.0.2.7", warning: "2001:db8::1"},
		"kube-vip's DHCP":     {annotations: []string{"kube-vip.io/loadbalancerIPs", "0.0.0.0"}, want: "192.0.2.1", warning: "DHCP"},
		"DHCP by the field":   {loadBalancerIP: "0.0.0.0", want: "192.0.2.1", warning: "DHCP"},
		"the field as well":   {annotations: []string{"kube-vip.io/loadbalancerIPs", "192.0.2.7"}, loadBalancerIP: "192.0.2.8", want: "192.0.2.7", warning: "spec.loadBalancerIP"},
		"a pool":              {annotations: []string{"purelb.io/service-group", "office"}, want: "192.0.2.1"},
		"outside its pool":    {annotations: []string{"metallb.io/address-pool", "home", "metallb.io/loadBalancerIPs", "192.0.2.7"}, want: "192.0.2.7", warning: "home"},
		"kube-vip's egress":   {annotations: []string{"kube-vip.io/egress", "true"}, want: "192.0.2.1", warning: "kube-vip.io/egress"},
		"PureLB's multi-pool": {annotations: []string{"purelb.io/multi-pool", "true"}, want: "192.0.2.1", warning: "purelb.io/multi-pool"},
		"Cilium's algorithm":  {annotations: []string{"service.cilium.io/lb-algorithm", "maglev"}, want: "192.0.2.1", warning: "service.cilium.io/lb-algorithm"},
		"a list, no key":      {annotations: []string{"lbipam.cilium.io/sharing-cross-namespace", "*"}, want: "192.0.2.1", warning: "sharing-cross-namespace"},
		"records":             {annotations: []string{"metallb.io/ip-allocated-from-pool", "home", "purelb.io/announcing-IPv4", "n1", "example.com/x", "y"}, want: "192.0.2.1"},
		"switched off":        {annotations: []string{"metallb.io/loadBalancerIPs", "192.0.2.7"}, unread: true, want: "192.0.2.1", warning: "metallb.io/loadBalancerIPs"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			if tc.unread {
				s.controller.EnabledDialects = nil
			}
			s.create(web("web", annotated(tc.annotations...), func(s *corev1.Service) { s.Spec.LoadBalancerIP = tc.loadBalancerIP }))
			s.settle("web")
			s.want("web", tc.want)
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
			if got := s.warnings(); strings.Count(got, "\n") != min(len(tc.warning), 1) || !strings.Contains(got, tc.warning) {
				t.Errorf("got the warnings %q, want %q", got, tc.warning)
			}
		})
	}
}

func TestUnknownAnnotationsOfOurOwn(t *testing.T) {
	for name, unknown := range map[string]bool{
		"address": true, "scheduler": true, "weight": true, "Range": true,
		"addresses": false, "range": false, "share": false, "balancing": false, "egress": false, "forwarding-method": false,
		"assigned-addresses": false, "last-good-balancing": false,
	} {
		name = "lvs-operator.io/" + name
		service := web("web", annotated(name, "x"))
		trimService(service)
		_, problems := requestOf(service, Dialects())
		warned := slices.ContainsFunc(problems, func(p ipam.Problem) bool {
			return p.Reason == ipam.ReasonRequestIgnored && p.Severity == ipam.Warning && strings.Contains(p.Message, name+" has no effect")
		})
		if warned != unknown {
			t.Errorf("%s causes the problems %+v", name, problems)
		}
	}
}

// The annotation leaves a Service to a third load balancer, unless its class names this one.
func TestKubeVIPIgnore(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	ignore := annotated("kube-vip.io/ignore", "true")
	s.create(web("theirs", ignore), web("ours", ignore, func(s *corev1.Service) { s.Spec.LoadBalancerClass = new(v1alpha1.LoadBalancerClass) }))
	s.settle("theirs", "ours")
	s.want("theirs")
	s.want("ours", "192.0.2.1")
}

func TestCiliumDenyList(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	deny := func(ranges ...string) func(*corev1.Service) {
		return func(s *corev1.Service) {
			s.Annotations["service.cilium.io/src-ranges-policy"], s.Spec.LoadBalancerSourceRanges = "deny", ranges
		}
	}
	s.create(web("some", deny("64.0.0.0/2", "192.0.0.0/3")), web("all", deny("0.0.0.0/1", "128.0.0.0/1")))
	s.settle("some", "all")
	want := []string{"0.0.0.0-63.255.255.255", "128.0.0.0-191.255.255.255", "224.0.0.0-255.255.255.255"}
	if got := s.clients("some"); !slices.Equal(got, want) {
		t.Errorf("the allowed clients are %v, want %v", got, want)
	}
	s.want("all")
	s.wantCondition("all", metav1.ConditionFalse, reasonSourceRanges)
}
