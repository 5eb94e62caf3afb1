package uninstall

import (
	"context"
	"fmt"
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/internal/election"
)

// removeLeases deletes the election Leases, including those of deleted pools and groups. It keeps
// those that a skipped director holds: that director may belong to another installation in the same
// namespace.
func (o Options) removeLeases(ctx context.Context, skipped []string) error {
	var leases coordinationv1.LeaseList
	if err := o.Client.List(ctx, &leases, client.InNamespace(o.DaemonSet.Namespace)); err != nil {
		return fmt.Errorf("listing Leases: %w", err)
	}
	for i := range leases.Items {
		lease := &leases.Items[i]
		_, ours := lease.Annotations[election.EpochAnnotation]
		held := lease.Spec.HolderIdentity != nil && slices.Contains(skipped, *lease.Spec.HolderIdentity)
		if !ours || held {
			continue
		}
		if err := o.Client.Delete(ctx, lease); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("deleting Lease %s: %w", lease.Name, err)
		}
	}
	return nil
}
