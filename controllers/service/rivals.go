package service

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

const (
	// mostChanges is how often in disputeTime somebody else may replace what the manager wrote, before
	// it lets that be: two that write in turn would never end.
	mostChanges = 3
	disputeTime = time.Minute
)

// written is what the manager wrote into the status of a Service.
type written struct {
	status corev1.LoadBalancerStatus
	// replaced is when it found something else there, and wrote it again.
	replaced []time.Time
}

// stuckError is why a step cannot be done until a user changes something.
type stuckError struct{ ipam.Problem }

func (e stuckError) Error() string { return e.Message }

// checkRival returns a stuckError if somebody else writes the status of a Service again and again.
func (c *Controller) checkRival(ctx context.Context, of *objects) error {
	c.mu.Lock()
	last := c.written[of.name]
	if last != nil {
		last.replaced = slices.DeleteFunc(last.replaced, func(at time.Time) bool { return c.Now().Sub(at) > disputeTime })
	}
	disputed := last != nil && len(last.replaced) >= mostChanges && !equality.Semantic.DeepEqual(last.status, of.service.Status.LoadBalancer)
	c.mu.Unlock()
	if !disputed {
		return nil
	}
	var service corev1.Service
	if err := c.Live.Get(ctx, of.name, &service); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("reading Service %s: %w", of.name, err)
	}
	return stuckError{ipam.Problem{Reason: ipam.ReasonAnotherLoadBalancer, Message: fmt.Sprintf(
		"%s gives this Service addresses too: give the Service a loadBalancerClass, or take that load balancer away", writerOf(&service))}}
}

// remember notes what was written into the status of a Service, in the place of before.
func (c *Controller) remember(of *objects, before corev1.LoadBalancerStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.written[of.name]
	if last == nil {
		last = &written{}
		c.written[of.name] = last
	} else if !equality.Semantic.DeepEqual(last.status, before) {
		last.replaced = append(last.replaced, c.Now())
	}
	last.status = of.service.Status.LoadBalancer
}

// writerOf names who else wrote the status of a Service last.
func writerOf(service *corev1.Service) string {
	name, last := "another controller", time.Time{}
	for _, entry := range service.ManagedFields {
		if entry.Subresource == "status" && entry.Manager != fieldManager && entry.Time != nil && !entry.Time.Time.Before(last) {
			name, last = entry.Manager, entry.Time.Time
		}
	}
	return name
}

// cleanupFinalizer is put on Services by cloud providers, such as those of k3s and kube-vip.
const cleanupFinalizer = "service.kubernetes.io/load-balancer-cleanup"

// dropFinalizer lets a Service go that we took over from such a load balancer, which is not there to do it.
// One that never got an address from us is still the other's to clean up.
func (c *Controller) dropFinalizer(ctx context.Context, service *corev1.Service) error {
	if service.DeletionTimestamp == nil || !c.asksUs(service) || service.Annotations[v1alpha1.AnnotationAssignedAddresses] == "" {
		return nil
	}
	if !controllerutil.ContainsFinalizer(service, cleanupFinalizer) {
		return nil
	}
	// The cache lacks the other finalizers, and a patch replaces the whole list.
	var live corev1.Service
	err := c.Live.Get(ctx, client.ObjectKeyFromObject(service), &live)
	if changed := live.DeepCopy(); err == nil && live.UID == service.UID && controllerutil.RemoveFinalizer(changed, cleanupFinalizer) {
		err = c.Client.Patch(ctx, changed, client.MergeFromWithOptions(&live, client.MergeFromWithOptimisticLock{}))
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("taking %s off Service %s: %w", cleanupFinalizer, client.ObjectKeyFromObject(service), err)
	}
	return nil
}
