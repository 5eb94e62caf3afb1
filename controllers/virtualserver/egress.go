package virtualserver

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// rangesManager is the field manager of status.egress.
const rangesManager = "lvs-director/egress"

// writeRanges writes status.egress without the delays of the other fields, because a node's first pod waits for it.
// The resource version keeps a director with a stale cache from allocating a range twice.
func (r *Reporter) writeRanges(ctx context.Context, name types.NamespacedName) error {
	vs, err := r.Shared.cluster.VirtualServer(ctx, name)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	if vs.Spec.Egress == nil && vs.Status.Egress == nil {
		return nil
	}
	keys := plan.Keys(vs)
	if len(keys) == 0 || !r.ownershipOf(vs).primary {
		return nil
	}
	stored, _ := r.Shared.plans.get(keys[0])
	report, planned := stored.egress[name]
	outdated := planned && !equality.Semantic.DeepEqual(report.Stored, vs.Status.Egress)
	if !stored.covers(vs) || outdated || equality.Semantic.DeepEqual(report.Next, vs.Status.Egress) {
		return nil
	}
	changed := vs.DeepCopy()
	changed.Status.Egress = report.Next.DeepCopy()
	patch := client.MergeFromWithOptions(vs, client.MergeFromWithOptimisticLock{})
	err = r.Client.Status().Patch(ctx, changed, patch, client.FieldOwner(rangesManager))
	// After a conflict, the event of the newer version causes another reconcile.
	if client.IgnoreNotFound(err) != nil && !apierrors.IsConflict(err) {
		return fmt.Errorf("allocating the source ports of VirtualServer %s: %w", name, err)
	}
	return nil
}
