package service

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

func policyLocal(s *corev1.Service) {
	s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
}

// directorsWith returns a director for each mode of kube-proxy.
func directorsWith(modes ...v1alpha1.KubeProxyMode) []client.Object {
	var all []client.Object
	for i, mode := range modes {
		all = append(all, &v1alpha1.Director{Name: fmt.Sprint("lb-", i), Status: v1alpha1.DirectorStatus{KubeProxyMode: mode}})
	}
	return all
}

func (s *fixture) patch(object client.Object, patch string) {
	s.t.Helper()
	if err := s.api.Patch(s.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		s.t.Fatal(err)
	}
}

func TestInternalClients(t *testing.T) {
	const rules = v1alpha1.KubeProxyIPTables
	replaced := &corev1.ConfigMap{
		Namespace: cilium.Config.Namespace, Name: cilium.Config.Name, Data: map[string]string{"kube-proxy-replacement": "true"},
	}
	forSome := func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8"} }
	for name, tc := range map[string]struct {
		service *corev1.Service
		others  []client.Object
		proxy   bool
	}{
		"kube-proxy with Local":             {web("web", policyLocal), directorsWith(rules), true},
		"kube-proxy while a director joins": {web("web", policyLocal), directorsWith(v1alpha1.KubeProxyNFTables, ""), true},
		"directors with Cluster":            {web("web"), directorsWith(rules), false},
		"directors without kube-proxy":      {web("web", policyLocal), directorsWith(""), false},
		"directors beside ipvs mode":        {web("web", policyLocal), directorsWith(rules, v1alpha1.KubeProxyIPVS), false},
		"directors beside Cilium":           {web("web", policyLocal), append(directorsWith(rules), replaced), false},
		"directors with source ranges":      {web("web", policyLocal, forSome), directorsWith(rules), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			s.create(append(tc.others, tc.service)...)
			mode, by := corev1.LoadBalancerIPModeProxy, v1alpha1.InternalClients("")
			if tc.proxy {
				mode, by = corev1.LoadBalancerIPModeVIP, v1alpha1.InternalClientsClusterProxy
			}
			s.wantMethod("", mode)
			if got := s.servers()[0].Spec.InternalClients; got != by {
				t.Errorf("internalClients is %q, want %q", got, by)
			}
		})
	}
}

// The manager must not mistake its own writes for those of another load balancer.
func TestIPModeFollowsEachEdit(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(append(directorsWith(v1alpha1.KubeProxyIPTables), web("web"))...)
	for range maxOverwrites {
		s.patch(web("web"), `{"spec":{"externalTrafficPolicy":"Cluster"}}`)
		s.wantMethod("", corev1.LoadBalancerIPModeProxy)
		s.patch(web("web"), `{"spec":{"externalTrafficPolicy":"Local"}}`)
		s.wantMethod("", corev1.LoadBalancerIPModeVIP)
	}
	s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec":{"guard":"Disabled"}}`)
	s.wantMethod("", corev1.LoadBalancerIPModeProxy)
}

func TestForeignEntryWithSameIPModeIsNotReady(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.paused = true
	service := web("web", policyLocal)
	s.create(append(directorsWith(v1alpha1.KubeProxyIPTables), service)...)
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1", IPMode: new(corev1.LoadBalancerIPModeVIP)}}
	if err := s.api.Status().Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.wantMethod("", corev1.LoadBalancerIPModeVIP)
	s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
	s.paused = false
	s.settle("web")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

func TestProxyInternalClients(t *testing.T) {
	const vip, proxy = corev1.LoadBalancerIPModeVIP, corev1.LoadBalancerIPModeProxy
	replaced := func() []client.Object {
		return []client.Object{&corev1.ConfigMap{
			Namespace: cilium.Config.Namespace, Name: cilium.Config.Name,
			Data: map[string]string{"kube-proxy-replacement": "true"},
		}}
	}
	direct := annotated(v1alpha1.AnnotationForwardingMethod, "DR")
	for name, tc := range map[string]struct {
		service *corev1.Service
		others  []client.Object
		method  v1alpha1.ForwardingMethod
		mode    corev1.LoadBalancerIPMode
	}{
		"kube-proxy":            {web("web"), directorsWith(v1alpha1.KubeProxyIPTables), v1alpha1.ForwardingMethodNode, vip},
		"kube-proxy with Local": {web("web", policyLocal), directorsWith(v1alpha1.KubeProxyIPTables), "", vip},
		"direct routing":        {web("web", direct), directorsWith(v1alpha1.KubeProxyIPTables), v1alpha1.ForwardingMethodDR, proxy},
		"ipvs mode":             {web("web"), directorsWith(v1alpha1.KubeProxyIPVS), "", proxy},
		"Cilium":                {web("web"), replaced(), v1alpha1.ForwardingMethodClusterProxy, vip},
		"Cilium with Local":     {web("web", policyLocal), replaced(), "", proxy},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			s.controller.InternalClients = forwarding.ClusterProxy
			s.create(append(tc.others, tc.service)...)
			s.wantMethod(tc.method, tc.mode)
		})
	}
}
