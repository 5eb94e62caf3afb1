package service

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// maxMessageBytes is the API's limit for the note of an event. It applies to each problem.
const maxMessageBytes = 1024

// clip shortens a text to at most so many bytes.
func clip(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes-3], "") + "..."
}

// warn emits an event for each problem that is new since the last call for the Service.
func (c *Controller) warn(of *objects, problems []ipam.Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.warned[of.name]
	delete(c.warned, of.name)
	if of.service == nil {
		delete(c.written, of.name)
		return
	}
	for _, problem := range problems {
		if problem.Severity == ipam.Notice {
			continue
		}
		hash := maphash.String(problemSeed, string(of.service.UID)+problem.Reason+problem.Message)
		c.warned[of.name] = append(c.warned[of.name], hash)
		if !slices.Contains(before, hash) {
			c.Events.Eventf(of.service, nil, corev1.EventTypeWarning, problem.Reason, "GiveAddress", "%s", clip(problem.Message, maxMessageBytes))
		}
	}
}

var problemSeed = maphash.MakeSeed()

// tell reports the problems of a Service in its condition and in events.
func (c *Controller) tell(ctx context.Context, book ipam.Allocator, of *objects, problems []ipam.Problem) error {
	c.warn(of, problems)
	if of.service == nil {
		return nil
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
func (c *Controller) condition(book ipam.Allocator, of *objects, problems []ipam.Problem) metav1.Condition {
	condition := metav1.Condition{
		Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionFalse, LastTransitionTime: metav1.NewTime(c.Now()),
		ObservedGeneration: of.service.Generation,
	}
	shown, families := of.answered(), len(of.service.Spec.IPFamilies)
	problems = slices.Clone(problems)
	slices.SortStableFunc(problems, func(a, b ipam.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	var messages []string
	for _, problem := range problems {
		messages = append(messages, clip(problem.Message, maxMessageBytes))
		if problem.Family != 0 {
			families--
		}
	}
	switch {
	case len(problems) > 0 && problems[0].Severity == ipam.Failure:
		condition.Reason = problems[0].Reason
	case len(shown) >= families:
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
	if condition.Message != "" {
		messages = slices.Insert(messages, 0, condition.Message)
	}
	condition.Message = clip(strings.Join(messages, "; "), 4*maxMessageBytes)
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
