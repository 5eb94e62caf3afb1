package diagnose

import (
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

func (e *evidence) allocated() finding {
	return found(OK, "VirtualServer %s/%s has the address and the port", e.vs.Namespace, e.vs.Name)
}

// declaredBalancing shows a Service's condition BalancingApplied. It never fails, because the Service works
// with its last good settings, and the exit status tells only whether the VIP answers.
func declaredBalancing(c metav1.Condition) finding {
	if c.Status == metav1.ConditionTrue {
		return found(OK, "%s", c.Message)
	}
	return found(Skipped, "%s: %s", c.Reason, c.Message)
}

// unallocated explains why a query leads to no port, or why its Service lacks some. It returns
// false if the ports can be followed. service is nil unless the query names one that exists.
func unallocated(state *cluster.State, q Query, service *corev1.Service, hasPorts bool) (finding, bool) {
	if service != nil {
		c := conditionOf(service.Status.Conditions, v1alpha1.ConditionAddressReady)
		if c.Status == metav1.ConditionFalse && c.Reason != v1alpha1.ReasonNotAnnounced {
			return withoutAddress(state, service, c), true
		}
	}
	switch {
	case hasPorts:
		return finding{}, false
	case service != nil:
		return unhandled(state, service), true
	case q.Service != "" || q.VirtualServer != "":
		return failure(CauseNotFound, "%s does not exist in namespace %s", q, q.Namespace).
			fix(sectionNoAddress, "Find its name and namespace", "kubectl get services,virtualservers.lvs-operator.io --all-namespaces"), true
	case !state.AllNamespaces:
		return found(Unknown, "no VirtualServer in namespace %s has %s", q.Namespace, q), true
	}
	for i := range state.VirtualServers {
		if vs := &state.VirtualServers[i]; q.Selects(vs) {
			return withoutEditOfChart(state, vs, portNotExposed(q, vs)), true
		}
	}
	return failure(CauseNotFound, "no VirtualServer or Service has the address %s", q.Target.VIP).
		fix(sectionNoAddress, "Find the right address", "kubectl get virtualservers.lvs-operator.io --all-namespaces"), true
}

func withoutAddress(state *cluster.State, service *corev1.Service, c metav1.Condition) finding {
	f := failure(c.Reason, "%s", c.Message)
	if awaitsRelease(service, c) {
		const remedy = "If another load balancer, such as kube-vip, has added the address to that node, the Service needs no change: " +
			"it gets the address once the node releases it. Otherwise request another address. " +
			"This command lists the other load balancers that still run"
		return f.fix(sectionNoAddress, remedy, "kubectl lvs check")
	}
	switch c.Reason {
	case ipam.ReasonNoRange, ipam.ReasonRangeExhausted, ipam.ReasonRangeUnreachable:
		return changePool(state, f, "", poolChange{
			section: sectionNoAddress, action: "Add free addresses of the directors' network to", field: "allow", value: "range or pool.allow",
		})
	case ipam.ReasonAnotherLoadBalancer:
		return f.fix(sectionNoAddress, "Follow the message. This command lists the other load balancers that still run", "kubectl lvs check")
	default:
		return f.fix(sectionNoAddress, "Correct the Service", "kubectl -n %s edit service %s", service.Namespace, service.Name)
	}
}

// awaitsRelease reports whether a Service is refused an address that it already has, because a node has it too.
func awaitsRelease(service *corev1.Service, c metav1.Condition) bool {
	isOnNode := func(existing corev1.LoadBalancerIngress) bool {
		return strings.Contains(" "+c.Message, " "+existing.IP+" is an address of node ")
	}
	return c.Reason == ipam.ReasonAddressNotAllowed && slices.ContainsFunc(service.Status.LoadBalancer.Ingress, isOnNode)
}

// unhandled covers a Service that has neither a VirtualServer nor a problem in its status.
func unhandled(state *cluster.State, service *corev1.Service) finding {
	class := service.Spec.LoadBalancerClass
	switch {
	case service.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return failure(CauseNotLoadBalancer, "the Service has the type %s, and no VirtualServer refers to it", service.Spec.Type).
			fix(sectionNoAddress, "Change its type", `kubectl -n %s patch service %s -p '{"spec":{"type":"LoadBalancer"}}'`, service.Namespace, service.Name)
	case state.SeesPods && state.Pod(cluster.Manager, "") == nil:
		f := failure(CauseNoManager, "the manager, which assigns addresses, is not running")
		if state.Installer == cluster.Manifests {
			return f.fix(sectionNoAddress, "If it is not installed, add config/manager to your kustomization, and apply that",
				"kubectl apply -k DIRECTORY")
		}
		return setValue(state, f, "If it is not installed, give the chart a range", "range=FIRST-LAST")
	case conditionOf(service.Status.Conditions, v1alpha1.ConditionAddressReady).Status != "", class != nil && *class == v1alpha1.LoadBalancerClass:
		return found(Unknown, "the manager has not created the Service's VirtualServer yet")
	default:
		return ignoredByManager(state, service)
	}
}

// ignoredByManager advises the setting that selects a Service of its class, unless the manager has it already.
func ignoredByManager(state *cluster.State, service *corev1.Service) finding {
	manager, class := state.Pod(cluster.Manager, ""), service.Spec.LoadBalancerClass
	withoutClass, classes := selectedServices(manager)
	f := failure(CauseNotHandled, "the manager has not handled the Service, which has no loadBalancerClass")
	services, setting, isSelected := "such Services", "services.withoutClass=true", withoutClass
	flag := "--services-without-class"
	if class != nil {
		f = failure(CauseNotHandled, "the manager has not handled the Service, whose loadBalancerClass is %s", *class)
		services, isSelected = "that class", slices.Contains(classes, *class)
		// --set replaces the whole list.
		list := strings.Join(append([]string{*class}, classes...), ",")
		setting, flag = "'services.extraClasses={"+list+"}'", "--extra-classes="+list
	}
	remedy := "Have it handle "
	switch {
	case manager == nil:
		remedy = "Check first that the manager runs, which this command could not see. If it does, have it handle "
	case isSelected:
		return f.fix(sectionNoAddress, "It is configured for "+services+", so read its log",
			"kubectl -n %s logs -l app.kubernetes.io/component=manager --prefix --tail=50", state.Operator)
	}
	remedy += services
	if len(service.Status.LoadBalancer.Ingress) > 0 {
		remedy = "Another load balancer has given the Service an address, so change nothing unless you want to replace that one. " + remedy
	}
	switch state.Installer {
	case cluster.Manifests:
		return f.fix(sectionNoAddress, remedy+": add the flag "+flag+" to the manager in your manifests, and apply them. This is its Deployment",
			"kubectl -n %s get deployments -l app.kubernetes.io/component=manager", state.Operator)
	case cluster.UnknownInstaller:
		return setValue(state, f, remedy+", which is its flag "+flag, setting)
	default:
		return setValue(state, f, remedy, setting)
	}
}

// selectedServices reads the flags that the chart gives the manager. The pod may be nil.
func selectedServices(manager *corev1.Pod) (withoutClass bool, classes []string) {
	if manager == nil {
		return false, nil
	}
	for i := range manager.Spec.Containers {
		for _, arg := range manager.Spec.Containers[i].Args {
			withoutClass = withoutClass || arg == "--services-without-class"
			if list, isList := strings.CutPrefix(arg, "--extra-classes="); isList {
				classes = append(classes, strings.Split(list, ",")...)
			}
		}
	}
	return withoutClass, classes
}

// explainStoppedManager replaces the remedy of CauseNoManager if the manager is installed.
func explainStoppedManager(ctx context.Context, api client.Reader, namespace string, f finding) finding {
	var deployments appsv1.DeploymentList
	isManager := func(d appsv1.Deployment) bool {
		return d.Spec.Template.Labels["app.kubernetes.io/component"] == cluster.Manager
	}
	if api.List(ctx, &deployments, client.InNamespace(namespace)) != nil || !slices.ContainsFunc(deployments.Items, isManager) {
		return f
	}
	return f.fix(sectionNoAddress, "It is installed, so find out why its pod does not start",
		"kubectl -n %s describe replicasets,pods -l app.kubernetes.io/component=manager", namespace)
}
