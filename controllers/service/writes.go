package service

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// perform makes the one write of a step. The API server rejects it if the object has changed since
// it was read.
func (c *Controller) perform(ctx context.Context, view *serviceView, step decision) error {
	switch step.Action {
	case ipam.Take, ipam.Release:
		return c.writeClaim(ctx, view, step)
	case ipam.Record:
		return c.record(ctx, view, step.Addresses)
	case ipam.ApplyServer:
		err := c.concurrently(func() error { return c.applyServer(ctx, view, step) })
		if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) { // For example by a quota, or by an older CRD.
			return blockedError{ipam.Problem{Reason: v1alpha1.ReasonInvalid, Message: err.Error()}}
		}
		return err
	case ipam.Publish:
		if err := c.publish(ctx, view, step); err != nil {
			return err
		}
		c.reportMoves(view, step.Step)
		return nil
	case ipam.DeleteServer:
		return c.deleteServer(ctx, view, step.Addr)
	default:
		return nil
	}
}

func (c *Controller) writeClaim(ctx context.Context, view *serviceView, step decision) error {
	// Another manager may have changed the claim since the step was decided. A write from that newer version would
	// succeed, and could join an address that is taken. The write therefore starts from the version that the decision
	// saw.
	before := step.claim
	if before == nil {
		if step.Action == ipam.Release {
			return nil
		}
		created := &v1alpha1.AddressClaim{
			Name: v1alpha1.AddressClaimName(step.Addr),
			Spec: specOf(step.Addr, ipam.Claim{}.After(step.Step, view.name, c.Now())),
		}
		// The claim is named after its address. If two managers choose the same address, the API server therefore lets
		// only one of them create it.
		if err := c.Client.Create(ctx, created); err != nil {
			return fmt.Errorf("creating the AddressClaim of %s for Service %s: %w", step.Addr, view.name, err)
		}
		c.claims.set(created, true)
		return nil
	}
	changed := before.DeepCopy()
	changed.Spec = specOf(step.Addr, claimOf(before).After(step.Step, view.name, c.Now()))
	if step.Discard && len(changed.Spec.Holders)+len(changed.Spec.HeldFor) == 0 {
		return c.deleteClaim(ctx, before)
	}
	if err := c.Client.Update(ctx, changed); err != nil {
		return fmt.Errorf("updating the AddressClaim of %s for Service %s: %w", step.Addr, view.name, err)
	}
	c.claims.set(changed, true)
	if !addsHolder(before, changed) {
		c.planner.invalidate()
	}
	return nil
}

// deleteClaim deletes an AddressClaim, unless it has changed since it was read.
func (c *Controller) deleteClaim(ctx context.Context, claim *v1alpha1.AddressClaim) error {
	err := c.Client.Delete(ctx, claim, client.Preconditions{UID: &claim.UID, ResourceVersion: &claim.ResourceVersion})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting AddressClaim %s: %w", claim.Name, err)
	}
	c.claims.set(claim, false)
	c.planner.invalidate()
	return nil
}

// formatList is the inverse of parseList.
func formatList(addrs []netip.Addr) string {
	texts := make([]string, len(addrs))
	for i, addr := range addrs {
		texts[i] = addr.String()
	}
	return strings.Join(texts, ",")
}

// record writes the annotation of assigned addresses.
func (c *Controller) record(ctx context.Context, view *serviceView, addrs []netip.Addr) error {
	changed := view.service.DeepCopy()
	metav1.SetMetaDataAnnotation(&changed.ObjectMeta, v1alpha1.AnnotationAssignedAddresses, formatList(addrs))
	patch := client.MergeFromWithOptions(view.service, client.MergeFromWithOptimisticLock{})
	if err := c.concurrently(func() error { return c.Client.Patch(ctx, changed, patch) }); err != nil {
		return fmt.Errorf("annotating Service %s with its addresses: %w", view.name, err)
	}
	view.service = changed
	c.records[view.name] = c.records[view.name].After(changed.UID, formatList(addrs), c.Now())
	return nil
}

// publish writes the step's addresses into the Service's status, and leaves its kept entries there. The first
// addresses come with their condition.
func (c *Controller) publish(ctx context.Context, view *serviceView, step decision) error {
	if err := c.checkOverwrites(ctx, view); err != nil {
		return err
	}
	changed := view.service.DeepCopy()
	changed.Status.LoadBalancer.Ingress = nil
	for _, addr := range step.Addresses {
		changed.Status.LoadBalancer.Ingress = append(changed.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{
			IP: addr.String(), IPMode: new(view.ipMode(addr)),
		})
	}
	changed.Status.LoadBalancer.Ingress = append(changed.Status.LoadBalancer.Ingress, c.keptEntries(view, step.Kept)...)
	before, found := view.published(), view.service.Status.LoadBalancer
	if len(before) == 0 && len(step.Addresses) > 0 {
		after := *view
		after.service = changed
		meta.SetStatusCondition(&changed.Status.Conditions, c.condition(step.allocator, &after, step.problems))
	}
	if err := c.writeStatus(ctx, view, changed); err != nil {
		return err
	}
	c.recordStatus(view, found)
	source := ""
	if read := optionsOf(view.service, c.EnabledDialects).honored(); len(read) > 0 {
		source = ", as requested by " + strings.Join(read, ", ")
	}
	for _, addr := range step.Addresses {
		if vs := view.servers[addr]; vs != nil && !slices.Contains(before, addr) {
			c.Events.Eventf(view.service, vs, corev1.EventTypeNormal, v1alpha1.ReasonAnnounced, "GiveAddress", "%s is announced by director %s%s", addr, announcingDirector(vs, addr), source)
		}
	}
	return nil
}

// applyServer creates or updates the VirtualServer of an address.
func (c *Controller) applyServer(ctx context.Context, view *serviceView, step decision) error {
	before := view.servers[step.Addr]
	if before == nil {
		desired := view.desiredServer(step.Addr, step.claim.Spec.DirectorPoolName, step.Ports, nil)
		if err := c.startRanges(ctx, view, &desired.Spec); err != nil {
			return err
		}
		err := view.balancing.Write(ctx, desired, desired.Spec.DeepCopy())
		if apierrors.IsAlreadyExists(err) {
			return c.adopt(ctx, view, step, desired)
		}
		if err != nil {
			return fmt.Errorf("creating VirtualServer %s/%s: %w", desired.Namespace, desired.Name, err)
		}
		view.servers[step.Addr] = desired
		return nil
	}
	// The cache lacks parts of the object, which an update would delete.
	changed := &v1alpha1.VirtualServer{}
	if err := c.Live.Get(ctx, client.ObjectKeyFromObject(before), changed); err != nil {
		return fmt.Errorf("reading VirtualServer %s/%s: %w", before.Namespace, before.Name, err)
	}
	if changed.ResourceVersion != before.ResourceVersion {
		return errStaleCache
	}
	return c.updateServer(ctx, view, step, changed)
}

func (c *Controller) updateServer(ctx context.Context, view *serviceView, step decision, live *v1alpha1.VirtualServer) error {
	desired := view.desiredServer(step.Addr, live.Spec.DirectorPoolName, step.Ports, live.Spec.Ports)
	update(live, desired)
	if err := view.balancing.Write(ctx, live, &desired.Spec); err != nil {
		return fmt.Errorf("updating VirtualServer %s/%s: %w", live.Namespace, live.Name, err)
	}
	view.servers[step.Addr] = live
	return nil
}

// adopt handles a VirtualServer that exists although the cache lacks it. Either the cache is stale,
// or the label was removed, or a user has created a VirtualServer of that name.
func (c *Controller) adopt(ctx context.Context, view *serviceView, step decision, desired *v1alpha1.VirtualServer) error {
	var existing v1alpha1.VirtualServer
	if err := c.Live.Get(ctx, client.ObjectKeyFromObject(desired), &existing); err != nil {
		return fmt.Errorf("reading VirtualServer %s/%s: %w", desired.Namespace, desired.Name, err)
	}
	if _, generated := generatedFor(&existing); generated {
		return errStaleCache
	}
	if metav1.IsControlledBy(&existing, view.service) {
		view.servers[step.Addr] = &existing // The desired state depends on the stored one.
		return c.updateServer(ctx, view, step, &existing)
	}
	return blockedError{ipam.Problem{Reason: reasonNameInUse, Message: fmt.Sprintf(
		"VirtualServer %s already exists and does not belong to this Service: rename or delete it", desired.Name)}}
}

var errStaleCache = errors.New("the cache is stale")

// deleteServer deletes the VirtualServer of an address, unless it has changed since it was read.
func (c *Controller) deleteServer(ctx context.Context, view *serviceView, addr netip.Addr) error {
	vs := view.servers[addr]
	err := c.Client.Delete(ctx, vs, client.Preconditions{UID: &vs.UID, ResourceVersion: &vs.ResourceVersion})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting VirtualServer %s/%s: %w", vs.Namespace, vs.Name, err)
	}
	delete(view.servers, addr)
	return nil
}
