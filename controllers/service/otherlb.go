package service

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

const (
	// maxOverwrites is how often within overwriteWindow another controller may replace the
	// manager's status before the manager stops writing it. Otherwise the two would alternate
	// forever.
	maxOverwrites   = annotation.MaxRewrites
	overwriteWindow = annotation.RewriteWindow
)

// statusRecord is the status that the manager last wrote for a Service.
type statusRecord struct {
	status corev1.LoadBalancerStatus
	// overwrites are the times at which the manager found another status and wrote its own again.
	overwrites []time.Time
}

// blockedError is the reason why a step cannot succeed until a user changes something.
type blockedError struct{ ipam.Problem }

func (e blockedError) Error() string { return e.Message }

// checkOverwrites returns a blockedError if another controller keeps replacing the status of a
// Service.
func (c *Controller) checkOverwrites(ctx context.Context, view *serviceView) error {
	last := c.statuses[view.name]
	if last == nil {
		return nil
	}
	last.overwrites = slices.DeleteFunc(last.overwrites, func(at time.Time) bool { return c.Now().Sub(at) > overwriteWindow })
	if len(last.overwrites) < maxOverwrites || equality.Semantic.DeepEqual(last.status, view.service.Status.LoadBalancer) {
		return nil
	}
	var service corev1.Service
	if err := c.Live.Get(ctx, view.name, &service); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("reading Service %s: %w", view.name, err)
	}
	writer := writerOf(&service)
	return blockedError{ipam.Problem{Reason: ipam.ReasonAnotherLoadBalancer, Message: fmt.Sprintf(
		"%s also assigns addresses to this Service: %s", writer, removalAdvice(writer))}}
}

// recordStatus records a write of the Service's status, which replaced before.
func (c *Controller) recordStatus(view *serviceView, before corev1.LoadBalancerStatus) {
	last := c.statuses[view.name]
	if last == nil {
		last = &statusRecord{}
		c.statuses[view.name] = last
	} else if !equality.Semantic.DeepEqual(last.status, before) {
		last.overwrites = append(last.overwrites, c.Now())
	}
	last.status = view.service.Status.LoadBalancer
}

// recordIsContested reports whether another controller keeps removing the annotation of assigned addresses.
func (c *Controller) recordIsContested(view *serviceView) bool {
	return c.records[view.name].Contested(view.service.UID, view.service.Annotations[v1alpha1.AnnotationAssignedAddresses], c.Now())
}

// contestedRecord is only a warning, because the AddressClaim keeps the address for the Service.
func contestedRecord() ipam.Problem {
	return warningf("another controller keeps removing the annotation %s, so a Service that is restored from a backup can get "+
		"another address; let that controller keep the annotation, or request the address", v1alpha1.AnnotationAssignedAddresses)
}

// keptEntries returns the entries of a Service's status for some addresses, unless the manager has published them itself.
func (c *Controller) keptEntries(view *serviceView, addrs []netip.Addr) []corev1.LoadBalancerIngress {
	held, written := c.claims.heldBy(view.name), slices.Concat(view.published(), recordedAddresses(view.service))
	kept := func(addr netip.Addr) bool {
		ours := slices.Contains(held, addr) && slices.Contains(written, addr)
		return slices.Contains(addrs, addr) && !ours
	}
	return slices.DeleteFunc(slices.Clone(view.service.Status.LoadBalancer.Ingress), func(entry corev1.LoadBalancerIngress) bool {
		return !slices.ContainsFunc(parseList(entry.IP), kept)
	})
}

// writerOf returns the field manager of the latest write of status.loadBalancer by another controller.
func writerOf(service *corev1.Service) string {
	name, last := "another controller", time.Time{}
	for _, entry := range service.ManagedFields {
		isRival := entry.Manager != fieldManager && ownsAddresses(entry.FieldsV1)
		if isRival && entry.Time != nil && !entry.Time.Time.Before(last) {
			name, last = entry.Manager, entry.Time.Time
		}
	}
	return name
}

// ownsAddresses reports whether managed fields include status.loadBalancer. Other writers of the status only set conditions.
func ownsAddresses(fields *metav1.FieldsV1) bool {
	var owned map[string]map[string]any
	return fields != nil && json.Unmarshal(fields.GetRawBytes(), &owned) == nil && owned["f:status"]["f:loadBalancer"] != nil
}

// removalAdvice says how to stop the load balancer with a field manager's name. It does not suggest a
// loadBalancerClass, which cannot be added to an existing LoadBalancer.
func removalAdvice(writer string) string {
	if strings.HasPrefix(writer, "k3s") {
		return "turn off ServiceLB by starting the K3s servers with --disable=servicelb"
	}
	return "remove that load balancer, or leave Services without a class to it with the chart value services.withoutClass=false"
}

// cleanupFinalizer is added to Services by cloud providers, such as those of k3s and kube-vip.
const cleanupFinalizer = "service.kubernetes.io/load-balancer-cleanup"

// dropFinalizer removes cleanupFinalizer from a deleted Service that was migrated from such a load
// balancer, which is no longer there to do it. A Service that never got an address from this
// controller remains the other's to clean up.
func (c *Controller) dropFinalizer(ctx context.Context, service *corev1.Service) error {
	if service.DeletionTimestamp == nil || !c.matchesClass(service) || service.Annotations[v1alpha1.AnnotationAssignedAddresses] == "" {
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
		return fmt.Errorf("removing %s from Service %s: %w", cleanupFinalizer, client.ObjectKeyFromObject(service), err)
	}
	return nil
}
