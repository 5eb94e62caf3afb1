package service

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
)

// annotationScheduler on a generated VirtualServer records the scheduler that the manager chose,
// unless that is wrr. Any other scheduler in the spec is the user's choice.
const annotationScheduler = "lvs-operator.io/default-scheduler"

// spreadingPools returns the pools whose Services get mh, so that routers can use all directors.
func spreadingPools(pools []v1alpha1.DirectorPool, directors []v1alpha1.Director) map[string]bool {
	spreading := map[string]bool{}
	for i := range pools {
		spreading[pools[i].Name] = pools[i].Spec.BGP != nil
	}
	for i := range directors {
		if rulesOutMaglev(&directors[i]) {
			delete(spreading, directors[i].Spec.DirectorPoolName)
		}
	}
	return spreading
}

// rulesOutMaglev reports whether a director lacks mh, or runs beside kube-proxy in ipvs mode, where
// reordering the table ends connections.
func rulesOutMaglev(director *v1alpha1.Director) bool {
	return director.Status.KubeProxyMode == v1alpha1.KubeProxyIPVS ||
		slices.ContainsFunc(director.Status.MissingModules, func(m v1alpha1.MissingModule) bool { return m.Name == "ip_vs_mh" })
}

// needsRemoval reports whether only the directors can end the connections of a pod that fails a check. That rules out
// mh, with which they keep its TCP connections. stored is nil for a new VirtualServer.
func (view *serviceView) needsRemoval(desired, stored *v1alpha1.VirtualServer) bool {
	hasConnections := slices.ContainsFunc(desired.Spec.Ports, func(p v1alpha1.Port) bool { return p.Protocol != v1alpha1.ProtocolUDP })
	quiesces := stored != nil && stored.Spec.OnFailure == v1alpha1.OnFailureQuiesce
	// Only the first write shows which declared settings are accepted, so until then any declaration counts.
	mayHaveChecks := stored == nil && balancing.Declares(view.service) || stored != nil && len(stored.Spec.HealthChecks) > 0
	if !mayHaveChecks || !hasConnections || quiesces {
		return false
	}
	// Direct routing has no agent in the path.
	switch method := desired.Spec.ForwardingMethod; {
	case method != "" || stored == nil:
		return method == v1alpha1.ForwardingMethodDR
	case len(forwarding.ReportedMethods(stored)) == 0:
		// The pods determine the method. Without any, the previous choice stays, because a change can end connections.
		return stored.Annotations[annotationScheduler] == ""
	default:
		return forwarding.ReportsDirectRouting(stored)
	}
}

// spread gives a VirtualServer mh, unless a single director must forward it anyway.
func spread(vs *v1alpha1.VirtualServer) {
	if vs.Spec.Persistence == nil && vs.Spec.ForwardingMethod != v1alpha1.ForwardingMethodClusterProxy {
		vs.Spec.Scheduler = v1alpha1.SchedulerMaglevHashing
		vs.Spec.SchedulerFlags = []v1alpha1.SchedulerFlag{v1alpha1.SchedulerFlagPort}
		metav1.SetMetaDataAnnotation(&vs.ObjectMeta, annotationScheduler, string(vs.Spec.Scheduler))
	}
}

// updateScheduler applies a change of the manager's choice, unless the user has set a scheduler.
// Under a declared scheduler it only records the choice.
func updateScheduler(vs, desired *v1alpha1.VirtualServer) {
	previous := cmp.Or(v1alpha1.Scheduler(vs.Annotations[annotationScheduler]), v1alpha1.SchedulerWeightedRoundRobin)
	if previous == desired.Spec.Scheduler {
		return
	}
	if declared := balancing.HasScheduler(vs); !declared {
		editedByUser := vs.Spec.Scheduler != previous
		if editedByUser {
			return
		}
		vs.Spec.Scheduler = desired.Spec.Scheduler
		vs.Spec.SchedulerFlags = desired.Spec.SchedulerFlags
	}
	delete(vs.Annotations, annotationScheduler)
	if chosen, found := desired.Annotations[annotationScheduler]; found {
		metav1.SetMetaDataAnnotation(&vs.ObjectMeta, annotationScheduler, chosen)
	}
}
