package conditions

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Routine reports whether two statuses differ only by pods that start or terminate. Such an update may wait, because
// every agent receives it and no program depends on it. A failure, a recovery or a drain is not routine.
func Routine(old, desired v1alpha1.VirtualServerStatus) bool {
	sameSummary := old.ObservedGeneration == desired.ObservedGeneration && !stateChanged(withoutServers(old), withoutServers(desired))
	if !sameSummary || !stateChanged(old, desired) || !slices.ContainsFunc(old.RealServers, isPod) {
		return false
	}
	if hidesFailure(old, desired) {
		return false
	}
	for _, server := range desired.RealServers {
		if !isRoutineStep(old.RealServers, server) {
			return false
		}
	}
	for _, server := range old.RealServers {
		left := !slices.ContainsFunc(desired.RealServers, sameServer(server))
		if left && !isStarting(server) && !isTerminating(server) {
			return false
		}
	}
	return true
}

// hidesFailure reports whether the counts show a failure that a truncated list cannot, because the pod looks new.
// A recovery there stays routine: it looks like a new pod that becomes ready, which is most of a large rollout.
func hidesFailure(old, desired v1alpha1.VirtualServerStatus) bool {
	before, after := old.RealServerCounts, desired.RealServerCounts
	truncated := max(len(old.RealServers), len(desired.RealServers)) >= maxRealServers
	if !truncated || before == nil || after == nil {
		return false
	}
	moreReady := int(after.Ready - before.Ready)
	moreUnready := int(after.Total-before.Total) - moreReady
	return moreUnready > 0 && moreReady+newlyTerminating(old.RealServers, desired.RealServers) < 0
}

// newlyTerminating counts the terminating pods that were Up or unlisted before.
func newlyTerminating(old, desired []v1alpha1.RealServerStatus) int {
	pods := map[string]bool{}
	for _, server := range desired {
		i := slices.IndexFunc(old, sameServer(server))
		wasUp := i < 0 || old[i].State == v1alpha1.ObservedUp
		if wasUp && isTerminating(server) {
			pods[server.Pod] = true
		}
	}
	return len(pods)
}

func withoutServers(status v1alpha1.VirtualServerStatus) v1alpha1.VirtualServerStatus {
	status.RealServers = nil
	status.RealServerCounts = nil
	return status
}

// isRoutineStep reports whether a server is unchanged, new or terminating.
func isRoutineStep(listed []v1alpha1.RealServerStatus, server v1alpha1.RealServerStatus) bool {
	switch i := slices.IndexFunc(listed, sameServer(server)); {
	case isTerminating(server):
		return true
	case i < 0:
		return isStarting(server)
	default:
		return listed[i].State == server.State && listed[i].Weight == server.Weight
	}
}

func isPod(server v1alpha1.RealServerStatus) bool {
	return !isHost(server) && !plan.IsNodeServer(server.Pod)
}

// isStarting reports whether a server is in one of the states that a healthy pod passes through, up to Up.
func isStarting(server v1alpha1.RealServerStatus) bool {
	switch {
	case strings.HasPrefix(server.Reason, v1alpha1.ReasonPodNotUsable):
		return true // An EndpointSlice can arrive before its pod.
	case !isPod(server):
		return false
	case server.State == v1alpha1.ObservedDown:
		return server.Reason == plan.PodNotReady || server.Reason == plan.EndpointNotReady
	default:
		return server.State == v1alpha1.ObservedUp || server.State == v1alpha1.ObservedUnknown
	}
}

func isTerminating(server v1alpha1.RealServerStatus) bool {
	if server.Reason == textNotSelected {
		return isPod(server)
	}
	return server.Reason == plan.PodTerminating || server.Reason == plan.EndpointTerminating
}
