package admission

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

var operator = ControlPlane{Namespace: "lvs", Address: netip.MustParseAddr("192.168.11.200")}

// reasonFor returns why the only VirtualServer of an input is rejected, or "".
func reasonFor(in Input) string {
	if _, rejections := admit(in); len(rejections) > 0 {
		return rejections[0].Reason
	}
	return ""
}

func TestWhoMayShareTheAPIServersAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		namespace  string
		grant      *v1alpha1.NodeGrant
		forService bool
		want       string
	}{
		"the operator's namespace":              {namespace: "lvs"},
		"a namespace with its credentials":      {namespace: "shop", grant: &v1alpha1.NodeGrant{APIServerCheck: v1alpha1.PermissionAllowed}},
		"a tenant that may use nodes":           {namespace: "shop", grant: &v1alpha1.NodeGrant{}, want: v1alpha1.ReasonAddressReserved},
		"a Service in the operator's namespace": {namespace: "lvs", forService: true, want: v1alpha1.ReasonAddressReserved},
	} {
		in := testInput(spectest.NewServer(tc.namespace, "web", 0).Object())
		in.ControlPlane, in.Pool.Spec.Allow[0].Nodes = operator, tc.grant
		if vs := &in.VirtualServers[0]; tc.forService {
			vs.Labels, vs.Spec.ServiceName, vs.Spec.RealServers = map[string]string{v1alpha1.LabelService: "web"}, "web", nil
			holder := v1alpha1.AddressHolder{Namespace: tc.namespace, Service: "web"}
			in.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{operator.Address: {DirectorPoolName: in.Pool.Name, Holders: []v1alpha1.AddressHolder{holder}}}
		}
		if got := reasonFor(in); got != tc.want {
			t.Errorf("%s: the reason is %q, want %q", name, got, tc.want)
		}
	}
}

// An uninstallation stops at such an object, because it would cut every client off from the API server.
func TestWhenTheAPIServersVIPIsInUse(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*v1alpha1.VirtualServer)
		want   bool
	}{
		"it is accepted": {change: func(*v1alpha1.VirtualServer) {}, want: true},
		"it is rejected": {change: func(vs *v1alpha1.VirtualServer) { vs.Status.Conditions[0].Status = metav1.ConditionFalse }},
		"it is given up": {change: func(vs *v1alpha1.VirtualServer) {
			vs.Annotations = map[string]string{v1alpha1.AnnotationAllowUninstall: "true"}
		}},
		"another name":      {change: func(vs *v1alpha1.VirtualServer) { vs.Name = "web" }},
		"another namespace": {change: func(vs *v1alpha1.VirtualServer) { vs.Namespace = "shop" }},
		"no such check":     {change: func(vs *v1alpha1.VirtualServer) { vs.Spec.HealthChecks = nil }},
	} {
		vs := spectest.NewServer(operator.Namespace, v1alpha1.ControlPlaneName, 0).Object()
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckAPIServer}}
		vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue}}
		if tc.change(&vs); operator.IsInUse(&vs) != tc.want {
			t.Errorf("%s: IsInUse = %t, want %t", name, !tc.want, tc.want)
		}
	}
}

func TestEgressNeedsAnAddressThatNoOtherNamespaceShares(t *testing.T) {
	vip := netip.MustParseAddr("192.168.11.200")
	for name, tc := range map[string]struct {
		holder          string
		granted, denied bool
	}{
		"an address of its own":               {holder: "shop"},
		"a shared address":                    {holder: "blog", denied: true},
		"one that was shared after the grant": {holder: "blog", granted: true},
	} {
		in := testInput(spectest.NewServer("shop", "mail", 0).Object())
		vs := &in.VirtualServers[0]
		in.Pool.Spec.Allow[0].Egress, vs.Spec.Egress = v1alpha1.PermissionAllowed, &v1alpha1.Egress{}
		in.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{vip: {DirectorPoolName: in.Pool.Name, Holders: []v1alpha1.AddressHolder{{Namespace: tc.holder}}}}
		if tc.granted {
			vs.Status.Egress = &v1alpha1.EgressStatus{}
		}
		if denial := New(in).CheckEgress(vip, vs); (denial != nil) != tc.denied {
			t.Errorf("%s: the denial is %v, want one: %t", name, denial, tc.denied)
		}
	}
}
