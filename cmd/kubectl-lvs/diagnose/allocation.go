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
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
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
			fix(remedy.NoAddress, "Find its name and namespace", "kubectl get services,virtualservers.lvs-operator.io --all-namespaces"), true
	case !state.AllNamespaces:
		return found(Unknown, "no VirtualServer in namespace %s has %s", q.Namespace, q), true
	}
	if vs := firstSelected(state, q); vs != nil {
		return portNotExposed(q, vs), true
	}
	return failure(CauseNotFound, "no VirtualServer or Service has the address %s", q.Target.VIP).
		fix(remedy.NoAddress, "Find the right address", "kubectl get virtualservers.lvs-operator.io --all-namespaces"), true
}

// firstSelected returns nil if the query selects no VirtualServer.
func firstSelected(state *cluster.State, q Query) *v1alpha1.VirtualServer {
	for i := range state.VirtualServers {
		if vs := &state.VirtualServers[i]; q.Selects(vs) {
			return vs
		}
	}
	return nil
}

func withoutAddress(state *cluster.State, service *corev1.Service, c metav1.Condition) finding {
	r := remedy.ForService(state, service.Namespace, service.Name).ForAddress(c.Reason)
	if c.Reason == ipam.ReasonAddressNotAllowed && len(service.Status.LoadBalancer.Ingress) > 0 {
		r.Text = "If another load balancer, such as kube-vip, has added the Service's present address to a node, the Service needs no change: " +
			"it gets the address once the node releases it. Otherwise, request another address"
	}
	return failure(c.Reason, "%s", c.Message).use(r)
}

// unhandled covers a Service that has neither a VirtualServer nor a problem in its status.
func unhandled(state *cluster.State, service *corev1.Service) finding {
	class := service.Spec.LoadBalancerClass
	switch {
	case service.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return failure(CauseNotLoadBalancer, "the Service has the type %s, and no VirtualServer refers to it", service.Spec.Type).
			fix(remedy.NoAddress, "Change its type", `kubectl -n %s patch service %s -p '{"spec":{"type":"LoadBalancer"}}'`, service.Namespace, service.Name)
	case state.SeesPods && state.Pod(cluster.Manager, "") == nil:
		return failure(CauseNoManager, "the manager, which assigns addresses, is not running").
			do(remedy.NoAddress, "If it is not installed, install it", remedy.SetManagerOption{Value: "range=FIRST-LAST"})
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
	text := "Have it handle "
	switch {
	case manager == nil:
		text = "Check first that the manager runs, which this command could not see. If it does, have it handle "
	case isSelected:
		return f.fix(remedy.NoAddress, "It is configured for "+services+", so read its log",
			"kubectl -n %s logs -l app.kubernetes.io/component=manager --prefix --tail=50", state.Operator)
	}
	text += services
	if len(service.Status.LoadBalancer.Ingress) > 0 {
		text = "Another load balancer has given the Service an address, so change nothing unless you want to replace that one. " + text
	}
	return f.do(remedy.NoAddress, text, remedy.SetManagerOption{Value: setting, Flag: flag})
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
	return f.fix(remedy.NoAddress, "It is installed, so find out why its pod does not start",
		"kubectl -n %s describe replicasets,pods -l app.kubernetes.io/component=manager", namespace)
}
