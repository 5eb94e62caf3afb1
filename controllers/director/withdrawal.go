package director

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
)

// Withdraw deletes the Director of a node that has left its pool. If it was the last director, it
// also updates the status of the pool's VirtualServers, since no other writer remains. A missing
// Director is not an error. live must bypass the cache.
//
// The Director is first marked as having left, and is deleted last. Of several concurrent callers,
// the last one therefore sees all marks, and a retry completes an interrupted call.
func Withdraw(ctx context.Context, writer client.Client, live client.Reader, node string, now time.Time) error {
	var own v1alpha1.Director
	if err := live.Get(ctx, client.ObjectKey{Name: node}, &own); err != nil {
		return client.IgnoreNotFound(err)
	}
	left, err := conditions.DirectorApply(&own, conditions.Left(&own, now))
	if err != nil {
		return err
	}
	if err := writer.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(left),
		client.FieldOwner(conditions.DirectorManager), client.ForceOwnership); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("marking Director %s as having left: %w", node, err)
	}
	pool := own.Spec.DirectorPoolName
	remains, err := hasDirector(ctx, live, pool)
	if err != nil {
		return err
	}
	if !remains {
		if err := abandonAll(ctx, writer, live, pool, now); err != nil {
			return err
		}
	}
	if err := writer.Delete(ctx, &own); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting Director %s: %w", node, err)
	}
	return nil
}

// hasDirector reports whether a pool has a director that is alive and has not left.
func hasDirector(ctx context.Context, live client.Reader, pool string) (bool, error) {
	var all v1alpha1.DirectorList
	if err := live.List(ctx, &all); err != nil {
		return false, fmt.Errorf("listing the Directors of DirectorPool %s: %w", pool, err)
	}
	return slices.ContainsFunc(all.Items, func(d v1alpha1.Director) bool {
		return d.Spec.DirectorPoolName == pool && !conditions.HasLeft(&d) && !meta.IsStatusConditionFalse(d.Status.Conditions, v1alpha1.ConditionAlive)
	}), nil
}

// abandonAll calls abandon for each VirtualServer of the pool.
func abandonAll(ctx context.Context, writer client.Client, live client.Reader, pool string, now time.Time) error {
	err := paging.Each(ctx, live, &v1alpha1.VirtualServerList{}, func(vs *v1alpha1.VirtualServer) error {
		if vs.Spec.DirectorPoolName != pool {
			return nil
		}
		return abandon(ctx, writer, vs, now)
	})
	if err != nil {
		return fmt.Errorf("updating the VirtualServers of DirectorPool %s: %w", pool, err)
	}
	return nil
}

// abandon records in a VirtualServer's status that it has no director.
func abandon(ctx context.Context, writer client.Client, vs *v1alpha1.VirtualServer, now time.Time) error {
	desired, changes := conditions.Abandoned(vs, now)
	if !changes {
		return nil
	}
	apply := func(object *unstructured.Unstructured, err error, manager string) error {
		if err == nil {
			err = client.IgnoreNotFound(writer.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(object),
				client.FieldOwner(manager), client.ForceOwnership))
		}
		if err != nil {
			return fmt.Errorf("writing the status of VirtualServer %s/%s: %w", vs.Namespace, vs.Name, err)
		}
		return nil
	}
	for _, group := range conditions.Groups(vs, desired) {
		object, err := conditions.AddressesApply(vs, group, desired)
		if err := apply(object, err, conditions.AddressesManager(vs.Spec.DirectorPoolName, group)); err != nil {
			return err
		}
	}
	object, err := conditions.ReporterApply(vs, desired)
	return apply(object, err, conditions.ReporterManager)
}
