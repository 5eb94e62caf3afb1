package service

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

// endpoints returns a slice of the Service web with one endpoint, which is a pod or not.
func endpoints(addr string, pod bool) *discoveryv1.EndpointSlice {
	slice := &discoveryv1.EndpointSlice{
		Namespace: "shop", Name: "web-1", Labels: map[string]string{discoveryv1.LabelServiceName: "web"},
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{addr}}},
	}
	if pod {
		slice.Endpoints[0].TargetRef = &corev1.ObjectReference{Kind: "Pod", Namespace: "shop", Name: "web", UID: "1"}
	}
	return slice
}

// wantMethod checks the forwarding method and the ipMode of the Service web.
func (s *fixture) wantMethod(method v1alpha1.ForwardingMethod, mode corev1.LoadBalancerIPMode) {
	s.t.Helper()
	s.settle("web")
	s.want("web", "192.0.2.1")
	if got := s.servers()[0].Spec.ForwardingMethod; got != method {
		s.t.Errorf("the method is %q, want %q", got, method)
	}
	if got := s.service("web").Status.LoadBalancer.Ingress[0].IPMode; got == nil || *got != mode {
		s.t.Errorf("the address has the mode %v, want %s", got, mode)
	}
}

func TestNonPodEndpointsUseClusterProxy(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	slice := endpoints("198.51.100.9", false)
	s.create(web("web"), slice)
	s.wantMethod(v1alpha1.ForwardingMethodClusterProxy, corev1.LoadBalancerIPModeVIP)
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	ready := meta.FindStatusCondition(s.service("web").Status.Conditions, v1alpha1.ConditionAddressReady)
	if !strings.Contains(ready.Message, "198.51.100.9 is not a pod") {
		t.Errorf("message = %q", ready.Message)
	}

	// Hosts that have the VIP can be reached by direct routing.
	service := s.service("web")
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, v1alpha1.AnnotationForwardingMethod, "DR")
	if err := s.api.Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.wantMethod(v1alpha1.ForwardingMethodDR, corev1.LoadBalancerIPModeProxy)
}

// kube-proxy accepts these hand-written EndpointSlices.
func TestUnresolvablePodsUseClusterProxy(t *testing.T) {
	for name, pod := range map[string]*corev1.ObjectReference{
		"without a UID":        {Kind: "Pod", Namespace: "shop", Name: "web"},
		"without a name":       {Kind: "Pod", UID: "1"},
		"in another namespace": {Kind: "Pod", Namespace: "blog", Name: "web", UID: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			s, slice := newFixture(t, "192.0.2.0/24"), endpoints("10.244.1.7", true)
			slice.Endpoints[0].TargetRef = pod
			s.create(web("web"), slice)
			s.wantMethod(v1alpha1.ForwardingMethodClusterProxy, corev1.LoadBalancerIPModeVIP)
		})
	}
}

func TestForwardingMethodForPods(t *testing.T) {
	withMethod := func(text string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Annotations[v1alpha1.AnnotationForwardingMethod] = text }
	}
	const none, proxy = v1alpha1.ForwardingMethod(""), v1alpha1.ForwardingMethodClusterProxy
	for name, tc := range map[string]struct {
		service *corev1.Service
		cilium  map[string]string
		want    v1alpha1.ForwardingMethod
		reason  string
	}{
		"default":                          {service: web("web", policyLocal), reason: v1alpha1.ReasonAnnounced},
		"on request":                       {service: web("web", withMethod(" clusterproxy")), want: proxy, reason: v1alpha1.ReasonAnnounced},
		"invalid annotation":               {service: web("web", withMethod("NAT")), want: none, reason: v1alpha1.ReasonInvalid},
		"Cilium hides the replies":         {service: web("web"), cilium: map[string]string{"install-no-conntrack-iptables-rules": "true"}, want: proxy, reason: v1alpha1.ReasonAnnounced},
		"with externalTrafficPolicy Local": {service: web("web", withMethod("ClusterProxy"), policyLocal), want: proxy, reason: v1alpha1.ReasonTrafficPolicyLocal},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			s.create(tc.service, endpoints("10.244.1.7", true))
			if tc.cilium != nil {
				s.create(&corev1.ConfigMap{Namespace: cilium.Config.Namespace, Name: cilium.Config.Name, Data: tc.cilium})
			}
			mode := corev1.LoadBalancerIPModeProxy
			if tc.want == proxy {
				mode = corev1.LoadBalancerIPModeVIP
			}
			s.wantMethod(tc.want, mode)
			got := meta.FindStatusCondition(s.service("web").Status.Conditions, v1alpha1.ConditionAddressReady)
			if got == nil || got.Reason != tc.reason {
				t.Errorf("the condition is %+v, want the reason %s", got, tc.reason)
			}
		})
	}
}

// Pods change constantly, and must not cause a reconcile each.
func TestOnlyNonPodEndpointsRequeue(t *testing.T) {
	if names := endpointsChanged(endpoints("10.244.1.7", true), endpoints("10.244.1.8", true)); len(names) > 0 {
		t.Errorf("a pod change queued %v", names)
	}
	want := types.NamespacedName{Namespace: "shop", Name: "web"}
	for _, after := range []*discoveryv1.EndpointSlice{nil, endpoints("10.244.1.7", true)} {
		if names := endpointsChanged(endpoints("198.51.100.9", false), after); !slices.Contains(names, want) {
			t.Errorf("the removal of a non-pod endpoint queued %v", names)
		}
	}
}
