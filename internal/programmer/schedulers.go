package programmer

import (
	"context"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// withoutFutilePauses removes the operations that close a port for a change to a scheduler that the kernel lacks. The edit
// itself remains, and reports the error. Otherwise every retry would interrupt a service that still works.
func (r *reconciler) withoutFutilePauses(ctx context.Context, have, want netstate.State, ops []netstate.Op) []netstate.Op {
	refused := map[netstate.ServiceKey]netstate.Service{}
	for k, desired := range want.Services {
		current, exists := have.Services[k]
		changes := exists && current.Scheduler != desired.Scheduler
		if changes && r.kernel.LacksScheduler(ctx, desired.Scheduler) {
			refused[k] = current
		}
	}
	if len(refused) == 0 {
		return ops
	}
	attainable := want.Clone()
	maps.Copy(attainable.Services, refused)
	return slices.DeleteFunc(ops, func(op netstate.Op) bool {
		change, isGuard := op.(netstate.GuardChange)
		return isGuard && netstate.Pauses(have, want, change.Entry) && !netstate.Pauses(have, attainable, change.Entry)
	})
}
