package service

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/claims"
)

// mostMessage is how long the API lets the message of a condition be.
const mostMessage = 32768

// tell says on a Service, once, what keeps it from an address, by its condition and by events. It
// remembers who waits.
func (c *Controller) tell(ctx context.Context, book claims.Book, of *objects, problems []claims.Problem) error {
	text := ""
	for _, problem := range problems {
		text += problem.Reason + ": " + problem.Message + "\n"
	}
	c.mu.Lock()
	before := c.waiting[of.name]
	if text == "" {
		delete(c.waiting, of.name)
	} else {
		c.waiting[of.name] = text
	}
	if of.service == nil {
		delete(c.written, of.name)
	}
	c.mu.Unlock()
	if of.service == nil {
		return nil
	}
	if text != before {
		for _, problem := range problems {
			c.Events.Eventf(of.service, nil, corev1.EventTypeWarning, problem.Reason, "GiveAddress", "%s", problem.Message)
		}
	}
	changed := of.service.DeepCopy()
	if !c.isOurs(of.service) {
		meta.RemoveStatusCondition(&changed.Status.Conditions, v1alpha1.ConditionAddressReady)
	} else {
		meta.SetStatusCondition(&changed.Status.Conditions, c.condition(book, of, problems))
	}
	if equality.Semantic.DeepEqual(changed.Status, of.service.Status) {
		return nil
	}
	return c.writeStatus(ctx, of, changed)
}

// condition says whether a Service has what it asks for.
func (c *Controller) condition(book claims.Book, of *objects, problems []claims.Problem) metav1.Condition {
	condition := metav1.Condition{
		Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionFalse, LastTransitionTime: metav1.NewTime(c.Now()),
		ObservedGeneration: of.service.Generation,
	}
	shown := of.answered()
	switch {
	case len(problems) > 0:
		messages := make([]string, len(problems))
		for i, problem := range problems {
			messages[i] = problem.Message
		}
		condition.Reason, condition.Message = problems[0].Reason, strings.Join(messages, "; ")
		condition.Message = condition.Message[:min(len(condition.Message), mostMessage)]
	case len(shown) >= len(of.service.Spec.IPFamilies):
		condition.Status, condition.Reason = metav1.ConditionTrue, v1alpha1.ReasonAnnounced
		condition.Message = "directors answer for " + textOf(shown)
		if outside := book.Outside(of.name, shown); len(outside) > 0 {
			condition.Reason = v1alpha1.ReasonAddressOutsideRange
			condition.Message += fmt.Sprintf("; no range has %s for the Service any more, and it keeps what it has", textOf(outside))
		}
		if of.proxied != "" {
			condition.Message += "; they leave connections to the cluster's own proxy, which may hide clients' addresses, since " + of.proxied
		}
	default:
		condition.Reason, condition.Message = v1alpha1.ReasonNotAnnounced, "no director announces it yet"
		for addr, vs := range of.servers {
			if !slices.Contains(shown, addr) {
				condition.Message = fmt.Sprintf("no director announces %s yet; VirtualServer %s says why", addr, vs.Name)
			}
		}
	}
	return condition
}

// answered returns the addresses in a Service's status that directors answer for, or once did. Other load
// balancers write the mode VIP too, so such an entry alone proves nothing.
func (of *objects) answered() []netip.Addr {
	if meta.IsStatusConditionTrue(of.service.Status.Conditions, v1alpha1.ConditionAddressReady) {
		return of.given()
	}
	return slices.DeleteFunc(of.given(), func(addr netip.Addr) bool {
		return of.ipMode(addr) == corev1.LoadBalancerIPModeVIP && announcing(of.servers[addr], addr) == ""
	})
}

// writeStatus writes the status of a Service, if nobody has changed the Service since it was read.
func (c *Controller) writeStatus(ctx context.Context, of *objects, changed *corev1.Service) error {
	if err := c.Client.Status().Patch(ctx, changed, client.MergeFromWithOptions(of.service, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("writing the status of Service %s: %w", of.name, err)
	}
	of.service = changed
	return nil
}
