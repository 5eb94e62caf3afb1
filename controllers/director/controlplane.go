package director

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
)

// MustStay reports whether a director that is no longer selected must keep forwarding, because the API server's
// VIP would have no other. The Installation's Reader must bypass the cache.
func (i Installation) MustStay(ctx context.Context, node, poolName string) (bool, error) {
	if i.Reader == nil || poolName == "" {
		return false, nil
	}
	controlPlane := admission.ControlPlane{Namespace: i.Namespace}
	var vs v1alpha1.VirtualServer
	if err := i.Reader.Get(ctx, controlPlane.Name(), &vs); err != nil {
		return false, client.IgnoreNotFound(err)
	}
	if !controlPlane.IsInUse(&vs) || vs.Spec.DirectorPoolName != poolName {
		return false, nil
	}
	var pool v1alpha1.DirectorPool
	if err := i.Reader.Get(ctx, client.ObjectKey{Name: poolName}, &pool); err != nil {
		return false, client.IgnoreNotFound(err)
	}
	if removed, err := i.removed(ctx, &pool); err != nil || removed {
		return false, err
	}
	found, err := i.hasSuccessor(ctx, node, poolName)
	return !found, err
}

// hasSuccessor reports whether another Ready director remains selected for a pool.
func (i Installation) hasSuccessor(ctx context.Context, node, poolName string) (bool, error) {
	var directors v1alpha1.DirectorList
	if err := i.Reader.List(ctx, &directors); err != nil {
		return false, fmt.Errorf("listing Directors: %w", err)
	}
	for _, other := range directors.Items {
		works := meta.IsStatusConditionTrue(other.Status.Conditions, v1alpha1.ConditionReady) &&
			!meta.IsStatusConditionFalse(other.Status.Conditions, v1alpha1.ConditionAlive)
		if !works || other.Name == node {
			continue
		}
		pool, err := PoolOf(ctx, i.Reader, other.Name, i)
		if err != nil {
			return false, err
		}
		if pool == nil || pool.Name != poolName {
			continue
		}
		if selected, err := i.Selects(ctx, other.Name); err != nil || selected {
			return selected, err
		}
	}
	return false, nil
}
