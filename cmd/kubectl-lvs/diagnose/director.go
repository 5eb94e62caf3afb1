package diagnose

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func (e *evidence) announced() finding {
	if f, stop := e.withoutDirector(); stop {
		return f
	}
	switch programmed := e.condition(v1alpha1.ConditionProgrammed); {
	case programmed.Reason == v1alpha1.ReasonDifferentNetwork:
		return failure(programmed.Reason, "%s", programmed.Message)
	case e.active == "" && programmed.Status == metav1.ConditionFalse:
		return found(Skipped, "a VIP is announced only after it has been programmed")
	case e.active == "":
		return e.unannounced()
	}
	if ready := e.condition(v1alpha1.ConditionReady); ready.Reason == v1alpha1.ReasonLinkDown || ready.Reason == v1alpha1.ReasonNeighborsSilent {
		return failure(ready.Reason, "%s", ready.Message)
	}
	if e.policy.Announce == v1alpha1.AnnounceBGP {
		return found(Skipped, "the VIP's range is announced only by BGP")
	}
	if e.usesBGP && e.policy.Announce != v1alpha1.AnnounceL2 && !onLink(e.pool, e.target.VIP) {
		return found(Skipped, "the VIP is on none of the directors' networks, so clients do not use ARP or NDP")
	}
	if f, conflict := e.conflict(); conflict {
		return f
	}
	return e.seenByStandby()
}

// withoutDirector detects a pool in which no director can announce anything.
func (e *evidence) withoutDirector() (finding, bool) {
	anyDirector := func(match func(*v1alpha1.Director) bool) bool {
		return slices.ContainsFunc(e.pool, func(d v1alpha1.Director) bool { return match(&d) })
	}
	running := func(d *v1alpha1.Director) bool {
		return !e.state.SeesPods || e.state.Pod(cluster.Director, d.Name) != nil
	}
	switch pool := e.vs.Spec.DirectorPoolName; {
	case !e.state.SeesDirectors:
		return finding{}, false
	case len(e.pool) == 0:
		return e.emptyPool(), true
	case anyDirector(func(d *v1alpha1.Director) bool {
		return running(d) && conditionOf(d.Status.Conditions, v1alpha1.ConditionCandidate).Reason != v1alpha1.ReasonLinkDown
	}):
		return finding{}, false
	case anyDirector(running):
		return failure(v1alpha1.ReasonLinkDown, "the announcement interface is down on every running director").
			do(remedy.NoDirector, "Check the cables, and bring the interface up on "+e.pool[0].Name,
				remedy.RunOnNode("ip link set "+e.pool[0].Status.Interface+" up")), true
	case anyDirector(func(d *v1alpha1.Director) bool {
		return meta.IsStatusConditionTrue(d.Status.Conditions, v1alpha1.ConditionKernelAnswers)
	}):
		return found(Unknown, "no director is running, but the kernel of the last one may still answer and forward"), true
	default:
		return failure(v1alpha1.ReasonNoDirector, "no director of DirectorPool %s is running, so all statuses are stale", pool).
			fix(remedy.NoDirector, "Find out why", "kubectl -n %s describe daemonsets,pods -l app.kubernetes.io/component=director", e.state.Operator), true
	}
}

// emptyPool distinguishes a missing label from pods that have not created their Directors yet.
func (e *evidence) emptyPool() finding {
	f := failure(v1alpha1.ReasonNoDirector, "DirectorPool %s has no directors", e.vs.Spec.DirectorPoolName)
	isStarting := func(pod corev1.Pod) bool {
		joined := slices.ContainsFunc(e.state.Directors, func(d v1alpha1.Director) bool { return d.Name == pod.Spec.NodeName })
		return pod.Labels["app.kubernetes.io/component"] == cluster.Director && pod.DeletionTimestamp == nil && !joined
	}
	if !e.state.SeesPods || slices.ContainsFunc(e.state.Pods, isStarting) {
		return f.fix(remedy.NoDirector, "Wait if the directors' pods are starting. This command shows what keeps them from running", "kubectl lvs check")
	}
	return f.fix(remedy.NoDirector, "Label a node that the pool selects", "kubectl label node NODE lvs-operator.io/director=true")
}

func (e *evidence) unannounced() finding {
	var details []string
	certain := e.isLive
	for i := range e.pool {
		d := &e.pool[i]
		certain = certain && (e.ports.Find(directorOn(d.Name), e.target) != nil || e.state.Pod(cluster.Director, d.Name) == nil)
		if c := conditionOf(d.Status.Conditions, v1alpha1.ConditionCandidate); c.Status != metav1.ConditionTrue {
			details = append(details, fmt.Sprintf("%s cannot become active: %s: %s", d.Name, c.Reason, c.Message))
		}
	}
	noCandidate := len(e.pool) > 0 && len(details) == len(e.pool)
	if !certain && !noCandidate && e.condition(v1alpha1.ConditionProgrammed).Reason != v1alpha1.ReasonNoDirector {
		return found(Unknown, "no director is known to announce the VIP").with(details...)
	}
	return failure(v1alpha1.ReasonNoDirector, "no director announces the VIP").with(details...).
		fix(remedy.NoDirector, "Resolve the directors' conditions", "kubectl describe directors.lvs-operator.io")
}

func (e *evidence) seenByStandby() finding {
	var blind []string
	for i := range e.pool {
		node := e.pool[i].Name
		probe, probed := e.probes[directorOn(node)]
		// A standby that reaches no server either is probably disconnected itself.
		isolated := slices.ContainsFunc(probe.Servers, func(s telemetry.ServerProbe) bool { return s.Absent }) &&
			!slices.ContainsFunc(probe.Servers, func(s telemetry.ServerProbe) bool { return s.MAC != "" })
		switch {
		case node == e.active || !probed:
		case len(probe.Responders) > 0:
			return found(OK, "%s announces the VIP, and %s resolves it to %s", e.active, node, strings.Join(probe.Responders, " and "))
		case !isolated:
			blind = append(blind, node)
		}
	}
	switch {
	case len(blind) > 0 && e.routing().policyHidden():
		return found(Unknown, "ARP or NDP requests get no reply, but the DirectorPool may announce this range only by BGP")
	case len(blind) > 0:
		return failure(CauseNotResolved, "%s should announce the VIP, but ARP or NDP requests from %s get no reply", e.active, strings.Join(blind, ", ")).
			fix(remedy.ToDirector, "Check the cable and the VLAN of that director's status.interface, "+
				"and allow the VIP in the port security of the switch or hypervisor. Until then, try another director",
				"kubectl lvs handover %s", e.active)
	case e.port.Announced:
		return untested(OK, "%s announces the VIP; no standby could confirm that", e.active)
	default:
		return found(Unknown, "the status names %s, but is stale if no director runs", e.active)
	}
}

func (e *evidence) programmed() finding {
	switch c := e.condition(v1alpha1.ConditionProgrammed); {
	case c.Status == metav1.ConditionFalse:
		return e.refine(failure(c.Reason, "%s", c.Message))
	case e.port.Traffic != nil:
		return found(OK, "IPVS has the service, and has scheduled %d connections with %s", e.port.Traffic.Connections, e.port.Scheduler)
	case c.Status == metav1.ConditionTrue && (!e.isLive || e.port.Proxied):
		return found(OK, "the condition Programmed is True")
	default:
		return found(Unknown, "the service is not in the kernel yet")
	}
}
