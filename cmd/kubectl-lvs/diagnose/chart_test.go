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

var chartLabels = map[string]string{"helm.sh/chart": "lvs-operator-0.9.0", "app.kubernetes.io/instance": "edge"}

func withPool(name string, labels map[string]string) change {
	return func(s *site) {
		s.state.SeesPools = true
		s.state.Pools = append(s.state.Pools, v1alpha1.DirectorPool{Name: name, Labels: labels})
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
	refused := func(s *site) {
		s.service.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAddressReady, Status: "False", Reason: ipam.ReasonAddressNotAllowed}}
	}
	hasAddress := func(s *site) {
		s.service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.12"}}
	}
	wantResults(t, []siteCase{
		{
			name:      "the Service may wait for its own address while a node has it",
			changes:   []change{pendingService, refused, hasAddress},
			wantCause: "AddressNotAllowed",
			wantText:  "the Service needs no change",
		},
		{
			name:      "a new Service must request another address",
			changes:   []change{pendingService, refused},
			wantCause: "AddressNotAllowed",
			wantText:  "Request another address in the Service's annotation",
		},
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
		{cause: "AddressNotAllowed", changes: []change{rejected("AddressNotAllowed")}, value: "pool.allow", command: "patch"},
		{cause: "RealServerNotAllowed", changes: []change{rejected("RealServerNotAllowed")}, value: "pool.allow", command: "edit"},
		{cause: "RealServerNotAllowed", changes: []change{rejected("RealServerNotAllowed"), selectsNodes}, value: "pool.allow", command: "edit"},
		{cause: "GuardDisabled", changes: []change{rejected("GuardDisabled")}, value: "pool.guard", command: "patch"},
		{cause: "NoGateway", changes: []change{unprogrammed("NoGateway")}, value: "pool.gateways", command: "edit"},
		{cause: "DifferentNetwork", changes: []change{unprogrammed("DifferentNetwork")}, value: "pool.election.priorities", command: "edit"},
		{cause: "RangeExhausted", changes: []change{exhausted}, value: "range or pool.allow", command: "edit"},
	} {
		wantResults(t, []siteCase{
			{
				name:      tc.cause + " in the chart's pool",
				changes:   append(tc.changes, inPool(chartLabels)),
				wantCause: tc.cause,
				wantText:  tc.value + " in your values file, and upgrade " + upgradeEdge,
			},
			{
				name:      tc.cause + " in another pool",
				changes:   append(tc.changes, inPool(nil)),
				wantCause: tc.cause,
				wantText:  "kubectl " + tc.command + " directorpools.lvs-operator.io",
			},
			{
				name:      tc.cause + " in a hidden pool",
				changes:   tc.changes,
				wantCause: tc.cause,
				wantText:  "the chart value " + tc.value + " instead kubectl get",
			},
		})
	}
	wantResults(t, []siteCase{
		{
			name:      "the range can be added to either of two pools",
			changes:   []change{exhausted, inPool(chartLabels), withPool("dmz", nil)},
			wantCause: "RangeExhausted",
			wantText:  "instead kubectl get",
		},
		{
			name:      "another pool is patched although the chart has one",
			changes:   []change{rejected("GuardDisabled"), inPool(nil), withPool("dmz", chartLabels)},
			wantCause: "GuardDisabled",
			wantText:  "kubectl patch",
		},
	})
}

func TestChartsVirtualServerIsNotEdited(t *testing.T) {
	hasChartLabels := func(s *site) { s.vs.Labels = chartLabels }
	inOperatorNamespace := func(s *site) { s.vs.Namespace = s.state.Operator }
	wantResults(t, []siteCase{
		{
			name:      "a port is added through the chart's values",
			changes:   []change{hasChartLabels, inOperatorNamespace, toPort(9345)},
			wantCause: "PortNotExposed",
			wantText:  "controlPlane.extraPorts",
		},
		{
			name:      "the scheduler is not patched",
			changes:   []change{hasChartLabels, inOperatorNamespace, unprogrammed("SchedulerUnavailable")},
			wantCause: "SchedulerUnavailable",
			wantText:  "kubectl -n lvs describe",
		},
		{
			name:      "a tenant's VirtualServer with the chart's label is patched",
			changes:   []change{hasChartLabels, toPort(9345)},
			wantCause: "PortNotExposed",
			wantText:  "kubectl -n shop patch",
		},
	})
}

func TestServiceThatNoManagerHandles(t *testing.T) {
	labels := map[string]string{"app.kubernetes.io/component": "manager"}
	managerIsInstalled := func(s *site) {
		manager := &appsv1.Deployment{Namespace: "lvs", Name: "manager"}
		manager.Spec.Template.Labels = labels
		s.objects = append(s.objects, manager)
	}
	hasAddress := func(s *site) { s.service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}} }
	podsAreHidden := func(s *site) { s.state.SeesPods = false }
	hasOtherClass := func(s *site) { s.service.Spec.LoadBalancerClass = new("example.com/lb") }
	wantResults(t, []siteCase{
		{
			name:      "the manager is not installed",
			changes:   []change{pendingService},
			wantCause: "NoManager",
			wantText:  "--set range=",
		},
		{
			name:      "the manager is installed but has no pod",
			changes:   []change{pendingService, managerIsInstalled},
			wantCause: "NoManager",
			wantText:  "describe replicasets,pods",
		},
		{
			name:      "the user may not see the manager's pod",
			changes:   []change{pendingService, podsAreHidden},
			wantCause: "NotHandled",
			wantText:  "Check first that the manager runs",
		},
		{
			name:      "the manager ignores Services without a class",
			changes:   []change{pendingService, managerRuns()},
			wantCause: "NotHandled",
			wantText:  "--set services.withoutClass=true",
		},
		{
			name:      "another load balancer has given the Service an address",
			changes:   []change{pendingService, hasAddress, managerRuns()},
			wantCause: "NotHandled",
			wantText:  "change nothing unless",
		},
		{
			name:      "the manager should handle Services without a class",
			changes:   []change{pendingService, managerRuns("--services-without-class")},
			wantCause: "NotHandled",
			wantText:  "read its log",
		},
		{
			name:      "the manager ignores the Service's class",
			changes:   []change{pendingService, hasOtherClass, managerRuns("--extra-classes=a")},
			wantCause: "NotHandled",
			wantText:  "extraClasses={example.com/lb,a}",
		},
		{
			name:      "the manager should handle the Service's class",
			changes:   []change{pendingService, hasOtherClass, managerRuns("--extra-classes=a,example.com/lb")},
			wantCause: "NotHandled",
			wantText:  "read its log",
		},
	})
}

func TestNoHelmCommandWithoutARelease(t *testing.T) {
	hasOtherClass := func(s *site) { s.service.Spec.LoadBalancerClass = new("example.com/lb") }
	noPool := func(s *site) { s.state.SeesPools = true }
	for name, tc := range map[string]struct {
		installer cluster.Installer
		changes   []change
		wantText  string
	}{
		"manifests without the manager": {
			installer: cluster.Manifests,
			changes:   []change{pendingService},
			wantText:  "config/manager",
		},
		"manifests whose manager ignores Services without a class": {
			installer: cluster.Manifests,
			changes:   []change{pendingService, managerRuns()},
			wantText:  "--services-without-class",
		},
		"manifests whose manager ignores the Service's class": {
			installer: cluster.Manifests,
			changes:   []change{pendingService, hasOtherClass, managerRuns("--extra-classes=a")},
			wantText:  "--extra-classes=example.com/lb,a",
		},
		"manifests without a pool": {
			installer: cluster.Manifests,
			changes:   []change{exhausted, noPool},
			wantText:  "Create a DirectorPool",
		},
		"manifests with a pool that the user may not read": {
			installer: cluster.Manifests,
			changes:   []change{exhausted},
			wantText:  "kubectl edit directorpools",
		},
		"a rendered chart that ignores Services without a class": {
			installer: cluster.RenderedChart,
			changes:   []change{pendingService, managerRuns()},
			wantText:  "services.withoutClass=true",
		},
		"a rendered chart with a full range": {
			installer: cluster.RenderedChart,
			changes:   []change{exhausted, inPool(chartLabels)},
			wantText:  "range or pool.allow",
		},
	} {
		_, text := describe(runSite(t, append(tc.changes, installedBy(tc.installer))))
		namesChart := tc.installer == cluster.Manifests && strings.Contains(text, "chart")
		if !strings.Contains(text, tc.wantText) || strings.Contains(text, "helm ") || namesChart {
			t.Errorf("%s: want %q and no advice for Helm: %s", name, tc.wantText, text)
		}
	}
}
