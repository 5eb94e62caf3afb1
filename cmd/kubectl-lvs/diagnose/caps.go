package diagnose

import "github.com/lvs-operator/lvs-operator/api/v1alpha1"

// isCapped reports whether the port refuses clients to keep the connection table within its budget.
func (e *evidence) isCapped() bool {
	if e.isLive {
		return e.port.Capped
	}
	return e.condition(v1alpha1.ConditionReady).Reason == v1alpha1.ReasonConnectionTableFull
}

func (e *evidence) tableFull() finding {
	return failure(v1alpha1.ReasonConnectionTableFull, "the connection table is full, so the port refuses some new connections")
}
