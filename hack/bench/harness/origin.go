package harness

import (
	"context"
	"errors"

	"github.com/lvs-operator/lvs-operator/hack/rig"
)

// GuestOrigin returns the origin of a result that is measured now with a checkout's programs, on a rig that WithRig has not started.
func GuestOrigin(ctx context.Context, guest *rig.Rig, checkout string) (Origin, error) {
	r := Rig{Rig: guest}
	var commitErr, machineErr error
	r.commit, commitErr = Commit(ctx, checkout)
	r.machine, machineErr = r.describe(ctx)
	return r.Origin(), errors.Join(commitErr, machineErr)
}
