package conditions

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Urgency is the priority of a status update. Greater values are written first.
type Urgency int

const (
	// UrgencyLow is a change of messages only, or no change.
	UrgencyLow Urgency = iota - 2
	// UrgencyMedium is a change of a reason, of real servers or of their counts.
	UrgencyMedium
	// UrgencyHigh is a change of a condition's status or of an active director.
	UrgencyHigh
)

// UrgencyOf returns the priority of a status update.
func UrgencyOf(old, desired v1alpha1.VirtualServerStatus) Urgency {
	transitioned := slices.ContainsFunc(desired.Conditions, func(now metav1.Condition) bool {
		before := meta.FindStatusCondition(old.Conditions, now.Type)
		return before == nil || before.Status != now.Status
	})
	switch {
	case transitioned || len(moves(old, desired)) > 0 || len(old.Addresses) != len(desired.Addresses):
		return UrgencyHigh
	case stateChanged(old, desired):
		return UrgencyMedium
	default:
		return UrgencyLow
	}
}

// Pending reports whether the status is provisional and about to change.
func Pending(status v1alpha1.VirtualServerStatus) bool {
	ready := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionReady)
	return ready != nil && ready.Reason == v1alpha1.ReasonPending
}

// stateChanged reports whether the statuses differ in more than messages and timestamps.
func stateChanged(old, desired v1alpha1.VirtualServerStatus) bool {
	return !equality.Semantic.DeepEqual(stateOf(old), stateOf(desired))
}

// stateOf returns the parts of a status that stateChanged compares.
func stateOf(status v1alpha1.VirtualServerStatus) map[string]string {
	gist := map[string]string{}
	for _, condition := range status.Conditions {
		gist["condition "+condition.Type] = string(condition.Status) + condition.Reason
	}
	for _, address := range status.Addresses {
		gist["address "+address.Address] = address.Director + " " + address.ActiveServer
	}
	for _, server := range status.RealServers {
		gist[fmt.Sprintf("real server %s:%d", server.Address, server.Port)] = string(server.State)
	}
	if status.RealServerCounts != nil {
		gist["counts"] = fmt.Sprint(*status.RealServerCounts)
	}
	if status.Display != nil {
		// During a handover, one director may write the columns and another the addresses.
		gist["directors"] = status.Display.Directors
	}
	return gist
}
