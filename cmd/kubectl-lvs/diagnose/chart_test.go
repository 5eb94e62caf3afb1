package diagnose

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

const upgradeEdge = "helm upgrade edge CHART --namespace lvs --reset-then-reuse-values --values FILE"

var chartLabels = map[string]string{"helm.sh/chart": "lvs-operator-0.7.0", "app.kubernetes.io/instance": "edge"}

func withPool(name string, labels map[string]string) change {
	return func(s *site) {
		s.state.SeesPools = true
		s.state.Pools = append(s.state.Pools, v1alpha1.DirectorPool{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}})
	}
}

// inPool puts the VirtualServer and the directors into a readable pool.
func inPool(labels map[string]string) change {
	return func(s *site) {
		withPool("default", labels)(s)
		s.vs.Spec.DirectorPoolName = "default"
		for i := range s.state.Directors {
			s.state.Directors[i].Spec.DirectorPoolName = "default"
		}
	}
}

func unprogrammed(reason string) change {
	return func(s *site) {
		s.vs.Status.Conditions[1] = metav1.Condition{Type: v1alpha1.ConditionProgrammed, Status: "False", Reason: reason}
	}
}

// pendingService queries a Service that has no VirtualServer.
func pendingService(s *site) {
	s.query = Query{Namespace: "shop", Service: "web"}
	s.service.Spec.Type = corev1.ServiceTypeLoadBalancer
}

func exhausted(s *site) {
	pendingService(s)
	s.service.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAddressReady, Status: "False", Reason: ipam.ReasonRangeExhausted}}
}

func TestServiceThatWaitsForItsAddress(t *testing.T) {
	refused := func(existing, message string) []change {
		return []change{pendingService, func(s *site) {
			s.service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: existing}}
			s.service.Status.Conditions = []metav1.Condition{
				{Type: v1alpha1.ConditionAddressReady, Status: "False", Reason: ipam.ReasonAddressNotAllowed, Message: message},
			}
		}}
	}
	const cause, onNode = "AddressNotAllowed", "192.0.2.12 is an address of node n1"
	wantResults(t, []siteCase{
		{"kube-vip has it", refused("192.0.2.12", onNode+"; the Service waits for this address"), cause, "the Service needs no change"},
		{"another address is requested", refused("192.0.2.1", onNode), cause, "Correct the Service"},
		{"a new Service requests it", refused("", onNode), cause, "Correct the Service"},
		{"a VirtualServer has it", refused("192.0.2.12", "192.0.2.12 is used by VirtualServer shop/db"), cause, "Correct the Service"},
	})
}

func TestChartsPoolIsChangedThroughValues(t *testing.T) {
	selectsNodes := func(s *site) { s.vs.Spec.NodeSelector = &metav1.LabelSelector{} }
	for _, tc := range []struct {
		cause   string
		changes []change
		// value is advised for the chart's pool, and command for another one.
		value, command string
	}{
		{"AddressNotAllowed", []change{rejected("AddressNotAllowed")}, "pool.allow", "patch"},
		{"RealServerNotAllowed", []change{rejected("RealServerNotAllowed")}, "pool.allow", "edit"},
		{"RealServerNotAllowed", []change{rejected("RealServerNotAllowed"), selectsNodes}, "pool.allow", "edit"},
		{"GuardDisabled", []change{rejected("GuardDisabled")}, "pool.guard", "patch"},
		{"NoGateway", []change{unprogrammed("NoGateway")}, "pool.gateways", "edit"},
		{"DifferentNetwork", []change{unprogrammed("DifferentNetwork")}, "pool.election.priorities", "edit"},
		{"RangeExhausted", []change{exhausted}, "range or pool.allow", "edit"},
	} {
		wantResults(t, []siteCase{
			{tc.cause + " in the chart's pool", append(tc.changes, inPool(chartLabels)), tc.cause, tc.value + " in your values file, and upgrade " + upgradeEdge},
			{tc.cause + " in another pool", append(tc.changes, inPool(nil)), tc.cause, "kubectl " + tc.command + " directorpools.lvs-operator.io"},
			{tc.cause + " in a hidden pool", tc.changes, tc.cause, "the chart value " + tc.value + " instead kubectl get"},
		})
	}
	wantResults(t, []siteCase{
		{"a range in either pool", []change{exhausted, inPool(chartLabels), withPool("dmz", nil)}, "RangeExhausted", "instead kubectl get"},
		{"beside the chart's pool", []change{rejected("GuardDisabled"), inPool(nil), withPool("dmz", chartLabels)}, "GuardDisabled", "kubectl patch"},
	})
}

func TestChartsVirtualServerIsNotEdited(t *testing.T) {
	labeled := func(s *site) { s.vs.Labels = chartLabels }
	own := func(s *site) { s.vs.Namespace = s.state.Operator }
	wantResults(t, []siteCase{
		{"a port", []change{labeled, own, toPort(9345)}, "PortNotExposed", "controlPlane.extraPorts"},
		{"the scheduler", []change{labeled, own, unprogrammed("SchedulerUnavailable")}, "SchedulerUnavailable", "kubectl -n lvs describe"},
		{"a tenant's copy of the label", []change{labeled, toPort(9345)}, "PortNotExposed", "kubectl -n shop patch"},
	})
}

func TestServiceThatNoManagerHandles(t *testing.T) {
	labels := map[string]string{"app.kubernetes.io/component": "manager"}
	installed := func(s *site) {
		manager := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "lvs", Name: "manager"}}
		manager.Spec.Template.Labels = labels
		s.objects = append(s.objects, manager)
	}
	hasAddress := func(s *site) { s.service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}} }
	hidden := func(s *site) { s.state.SeesPods = false }
	class := func(s *site) { s.service.Spec.LoadBalancerClass = new("example.com/lb") }
	wantResults(t, []siteCase{
		{"not installed", []change{pendingService}, "NoManager", "--set range="},
		{"without a pod", []change{pendingService, installed}, "NoManager", "describe replicasets,pods"},
		{"hidden", []change{pendingService, hidden}, "NotHandled", "Check first that the manager runs"},
		{"without the setting", []change{pendingService, managerRuns()}, "NotHandled", "--set services.withoutClass=true"},
		{"of another load balancer", []change{pendingService, hasAddress, managerRuns()}, "NotHandled", "change nothing unless"},
		{"with the setting", []change{pendingService, managerRuns("--services-without-class")}, "NotHandled", "read its log"},
		{"without the class", []change{pendingService, class, managerRuns("--extra-classes=a")}, "NotHandled", "extraClasses={example.com/lb,a}"},
		{"with the class", []change{pendingService, class, managerRuns("--extra-classes=a,example.com/lb")}, "NotHandled", "read its log"},
	})
}

func TestNoHelmCommandWithoutARelease(t *testing.T) {
	class := func(s *site) { s.service.Spec.LoadBalancerClass = new("example.com/lb") }
	noPool := func(s *site) { s.state.SeesPools = true }
	for name, tc := range map[string]struct {
		installer cluster.Installer
		changes   []change
		mentions  string
	}{
		"no manager":         {cluster.Manifests, []change{pendingService}, "config/manager"},
		"no class":           {cluster.Manifests, []change{pendingService, managerRuns()}, "--services-without-class"},
		"another class":      {cluster.Manifests, []change{pendingService, class, managerRuns("--extra-classes=a")}, "--extra-classes=example.com/lb,a"},
		"no pool":            {cluster.Manifests, []change{exhausted, noPool}, "Create a DirectorPool"},
		"a hidden pool":      {cluster.Manifests, []change{exhausted}, "kubectl edit directorpools"},
		"rendered, no class": {cluster.RenderedChart, []change{pendingService, managerRuns()}, "services.withoutClass=true"},
		"rendered, its pool": {cluster.RenderedChart, []change{exhausted, inPool(chartLabels)}, "range or pool.allow"},
	} {
		_, text := diagnoseSite(t, append(tc.changes, installedBy(tc.installer)))
		namesChart := tc.installer == cluster.Manifests && strings.Contains(text, "chart")
		if !strings.Contains(text, tc.mentions) || strings.Contains(text, "helm ") || namesChart {
			t.Errorf("%s: want %q and no advice for Helm: %s", name, tc.mentions, text)
		}
	}
}
