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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// carryOut makes one write. It starts from the objects as they were read: if one has changed since,
// the API server refuses it.
func (c *Controller) carryOut(ctx context.Context, of *objects, step decision) error {
	switch step.Do {
	case ipam.Take, ipam.Release:
		return c.writeClaim(ctx, of, step)
	case ipam.Note:
		return c.note(ctx, of, step.Addresses)
	case ipam.Serve:
		err := c.serve(ctx, of, step)
		if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) { // For example by a quota, or by an older CRD.
			return stuckError{ipam.Problem{Reason: v1alpha1.ReasonInvalid, Message: err.Error()}}
		}
		return err
	case ipam.Show:
		return c.show(ctx, of, step.Addresses)
	case ipam.Withdraw:
		return c.withdraw(ctx, of, step.Addr)
	default:
		return nil
	}
}

func (c *Controller) writeClaim(ctx context.Context, of *objects, step decision) error {
	before := step.claim
	if before == nil {
		if step.Do == ipam.Release {
			return nil
		}
		made := &v1alpha1.AddressClaim{
			ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.AddressClaimName(step.Addr)},
			Spec:       specOf(step.Addr, ipam.Claim{}.After(step.Step, of.name, c.Now())),
		}
		if err := c.Client.Create(ctx, made); err != nil {
			return fmt.Errorf("claiming %s for Service %s: %w", step.Addr, of.name, err)
		}
		c.ledger.set(made, true)
		return nil
	}
	changed := before.DeepCopy()
	changed.Spec = specOf(step.Addr, claimOf(before).After(step.Step, of.name, c.Now()))
	if err := c.Client.Update(ctx, changed); err != nil {
		return fmt.Errorf("changing who has %s for Service %s: %w", step.Addr, of.name, err)
	}
	c.ledger.set(changed, true)
	if !addsHolder(before, changed) {
		c.planner.invalidate()
	}
	return nil
}

// textOf lists addresses with commas between them.
func textOf(addrs []netip.Addr) string {
	texts := make([]string, len(addrs))
	for i, addr := range addrs {
		texts[i] = addr.String()
	}
	return strings.Join(texts, ",")
}

// note writes on the Service which addresses it has.
func (c *Controller) note(ctx context.Context, of *objects, addrs []netip.Addr) error {
	changed := of.service.DeepCopy()
	metav1.SetMetaDataAnnotation(&changed.ObjectMeta, v1alpha1.AnnotationAssignedAddresses, textOf(addrs))
	if err := c.Client.Patch(ctx, changed, client.MergeFromWithOptions(of.service, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("writing its addresses on Service %s: %w", of.name, err)
	}
	of.service = changed
	return nil
}

// show writes the addresses into the Service's status.
func (c *Controller) show(ctx context.Context, of *objects, addrs []netip.Addr) error {
	if err := c.checkRival(ctx, of); err != nil {
		return err
	}
	changed := of.service.DeepCopy()
	changed.Status.LoadBalancer.Ingress = nil
	for _, addr := range addrs {
		changed.Status.LoadBalancer.Ingress = append(changed.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{
			IP: addr.String(), IPMode: new(of.ipMode(addr)),
		})
	}
	before, found := of.given(), of.service.Status.LoadBalancer
	if err := c.writeStatus(ctx, of, changed); err != nil {
		return err
	}
	c.remember(of, found)
	heeded := ""
	if read := optionsOf(of.service, c.Read).honored(); len(read) > 0 {
		heeded = ", as asked for by " + strings.Join(read, ", ")
	}
	for _, addr := range addrs {
		if vs := of.servers[addr]; vs != nil && !slices.Contains(before, addr) {
			c.Events.Eventf(of.service, vs, corev1.EventTypeNormal, v1alpha1.ReasonAnnounced, "GiveAddress", "%s is announced by director %s%s", addr, announcing(vs, addr), heeded)
		}
	}
	return nil
}

// serve makes the VirtualServer of an address, or changes it.
func (c *Controller) serve(ctx context.Context, of *objects, step decision) error {
	pool := step.claim.Spec.DirectorPoolName
	wanted := of.serverOf(step.Addr, pool, step.Ports)
	before := of.servers[step.Addr]
	if before == nil {
		err := c.Client.Create(ctx, wanted)
		if apierrors.IsAlreadyExists(err) {
			return c.adopt(ctx, of, step.Addr, wanted)
		}
		if err != nil {
			return fmt.Errorf("making VirtualServer %s/%s: %w", wanted.Namespace, wanted.Name, err)
		}
		of.servers[step.Addr] = wanted
		return nil
	}
	// The cache lacks parts of the object, which an update would delete.
	changed := &v1alpha1.VirtualServer{}
	if err := c.Live.Get(ctx, client.ObjectKeyFromObject(before), changed); err != nil {
		return fmt.Errorf("reading VirtualServer %s/%s: %w", before.Namespace, before.Name, err)
	}
	if changed.ResourceVersion != before.ResourceVersion {
		return errBehind
	}
	update(changed, wanted)
	if err := c.Client.Update(ctx, changed); err != nil {
		return fmt.Errorf("changing VirtualServer %s/%s: %w", changed.Namespace, changed.Name, err)
	}
	of.servers[step.Addr] = changed
	return nil
}

// adopt takes a VirtualServer that is there already, unless a cache is behind that does not have it
// yet, or a user has made one of that name.
func (c *Controller) adopt(ctx context.Context, of *objects, addr netip.Addr, wanted *v1alpha1.VirtualServer) error {
	var there v1alpha1.VirtualServer
	if err := c.Live.Get(ctx, client.ObjectKeyFromObject(wanted), &there); err != nil {
		return fmt.Errorf("reading VirtualServer %s/%s: %w", wanted.Namespace, wanted.Name, err)
	}
	if _, generated := generatedFor(&there); generated {
		return errBehind
	}
	if metav1.IsControlledBy(&there, of.service) { // Somebody took its label off.
		update(&there, wanted)
		if err := c.Client.Update(ctx, &there); err != nil {
			return fmt.Errorf("changing VirtualServer %s/%s: %w", there.Namespace, there.Name, err)
		}
		of.servers[addr] = &there
		return nil
	}
	return stuckError{ipam.Problem{Reason: reasonNameInUse, Message: fmt.Sprintf(
		"VirtualServer %s is in the way: it was not made for this Service; rename or delete it", wanted.Name)}}
}

// errBehind says that a cache is behind.
var errBehind = errors.New("the cache is behind")

// withdraw deletes the VirtualServer of an address, if it is still the one that was read.
func (c *Controller) withdraw(ctx context.Context, of *objects, addr netip.Addr) error {
	vs := of.servers[addr]
	err := c.Client.Delete(ctx, vs, client.Preconditions{UID: &vs.UID, ResourceVersion: &vs.ResourceVersion})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting VirtualServer %s/%s: %w", vs.Namespace, vs.Name, err)
	}
	delete(of.servers, addr)
	return nil
}
