package service

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// maxMessageBytes is the API's limit for the note of an event. It applies to each problem.
const maxMessageBytes = 1024

// warn emits an event for each problem that is new since the last call for the Service.
func (c *Controller) warn(view *serviceView, problems []ipam.Problem) {
	before := c.warned[view.name]
	delete(c.warned, view.name)
	if view.service == nil {
		delete(c.statuses, view.name)
		delete(c.records, view.name)
		return
	}
	for _, problem := range problems {
		if problem.Severity == ipam.Notice {
			continue
		}
		hash := maphash.String(problemSeed, string(view.service.UID)+problem.Reason+problem.Message)
		c.warned[view.name] = append(c.warned[view.name], hash)
		if !slices.Contains(before, hash) {
			message := abbreviate.Text(problem.Message, maxMessageBytes)
			c.Events.Eventf(view.service, nil, corev1.EventTypeWarning, problem.Reason, "GiveAddress", "%s", message)
		}
	}
}

// reasonAddressReplaced means that `services.followRanges` has replaced an address that left all ranges.
//   - Event (Service)
const reasonAddressReplaced = "AddressReplaced"

// reportMoves emits an event for each retired address that a Publish has replaced.
func (c *Controller) reportMoves(view *serviceView, step ipam.Step) {
	for _, addr := range step.Addresses {
		for _, old := range step.Retired {
			if vs := view.servers[addr]; vs != nil && ipam.FamilyOf(old) == ipam.FamilyOf(addr) {
				c.Events.Eventf(view.service, vs, corev1.EventTypeNormal, reasonAddressReplaced, "GiveAddress",
					"%s replaces %s, which is no longer in any range", addr, old)
			}
		}
	}
}

var problemSeed = maphash.MakeSeed()

// announcementTime is how long a new Service goes without a condition while directors check its address. They
// normally announce it by then, so that one write has both the address and the condition.
const announcementTime = 5 * time.Second

// announcementDue returns how much is left of announcementTime, or 0 if the Service has something else to report.
func (view *serviceView) announcementDue(now time.Time) time.Duration {
	if view.balancing == nil || balancing.Declares(view.service) || len(view.service.Status.Conditions)+len(view.published()) > 0 {
		return 0
	}
	// A live read precedes the release of an address. The time must not start again with each address that the Service tries.
	if view.live {
		return 0
	}
	var left time.Duration
	for _, vs := range view.servers {
		if meta.IsStatusConditionFalse(vs.Status.Conditions, v1alpha1.ConditionAccepted) {
			return 0
		}
		// The age is negative if the API server's clock is ahead.
		if age := now.Sub(vs.CreationTimestamp.Time); age >= 0 {
			left = max(left, announcementTime-age)
		}
	}
	return left
}

// report publishes the problems of a Service in its condition and in events.
func (c *Controller) report(ctx context.Context, allocator ipam.Allocator, view *serviceView, problems []ipam.Problem) error {
	var outside []ipam.Problem
	// A Service with a VirtualServer for a further address is already moving.
	if view.service != nil && c.manages(view.service) && len(view.servers) <= len(view.announced()) {
		outside = view.outsideRanges(allocator)
	}
	c.warn(view, slices.Concat(problems, outside))
	if view.service == nil {
		return nil
	}
	changed, err := view.reportBalancing(ctx)
	if err != nil {
		return err
	}
	if !c.manages(view.service) {
		meta.RemoveStatusCondition(&changed.Status.Conditions, v1alpha1.ConditionAddressReady)
	} else {
		meta.SetStatusCondition(&changed.Status.Conditions, c.condition(allocator, view, problems))
	}
	if equality.Semantic.DeepEqual(changed.Status, view.service.Status) {
		return nil
	}
	return c.writeStatus(ctx, view, changed)
}

// condition returns the AddressReady condition of a Service.
func (c *Controller) condition(allocator ipam.Allocator, view *serviceView, problems []ipam.Problem) metav1.Condition {
	condition := metav1.Condition{
		Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionFalse, LastTransitionTime: metav1.NewTime(c.Now()),
		ObservedGeneration: view.service.Generation,
	}
	announced, families := view.announced(), len(view.service.Spec.IPFamilies)
	problems = slices.Clone(problems)
	slices.SortStableFunc(problems, func(a, b ipam.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	var messages []string
	for _, problem := range problems {
		messages = append(messages, abbreviate.Text(problem.Message, maxMessageBytes))
		if problem.Family != 0 {
			families--
		}
	}
	switch withdrawn := view.withdrawn(announced); {
	case len(problems) > 0 && problems[0].Severity == ipam.Failure:
		condition.Reason = problems[0].Reason
	case len(withdrawn) > 0:
		condition.Reason = v1alpha1.ReasonNotAnnounced
		condition.Message = "no director announces " + formatList(withdrawn) + ", because its DirectorPool was deleted or uninstalled"
	case len(announced) >= families:
		condition.Status, condition.Reason = metav1.ConditionTrue, v1alpha1.ReasonAnnounced
		condition.Message = "directors announce " + formatList(announced)
		for _, outside := range view.outsideRanges(allocator) {
			condition.Reason = outside.Reason
			condition.Message += "; " + outside.Message
		}
		messages = append(view.forwardingNotes(announced), messages...)
	default:
		condition.Reason = v1alpha1.ReasonNotAnnounced
		condition.Message = "no director announces the address yet"
		for addr, vs := range view.servers {
			if !slices.Contains(announced, addr) {
				condition.Message = fmt.Sprintf("no director announces %s yet; see the status of VirtualServer %s", addr, vs.Name)
			}
		}
	}
	if condition.Message != "" {
		messages = slices.Insert(messages, 0, condition.Message)
	}
	condition.Message = abbreviate.Text(strings.Join(messages, "; "), 4*maxMessageBytes)
	return condition
}

// outsideRanges returns one warning for the announced addresses that no range offers to the Service, if there are any.
func (view *serviceView) outsideRanges(allocator ipam.Allocator) []ipam.Problem {
	outside := allocator.Outside(view.name, view.announced())
	if len(outside) == 0 {
		return nil
	}
	return []ipam.Problem{{Reason: v1alpha1.ReasonAddressOutsideRange, Severity: ipam.Warning, Message: fmt.Sprintf(
		"the Service keeps %s, although no range offers it any longer, and can lose it when it is recreated; "+
			"restore the range, or request another address", formatList(outside))}}
}

// announced returns the addresses in a Service's status that directors announce, or once did. Other
// load balancers also write ipMode VIP, so such an entry alone proves nothing.
func (view *serviceView) announced() []netip.Addr {
	if meta.IsStatusConditionTrue(view.service.Status.Conditions, v1alpha1.ConditionAddressReady) {
		return view.published()
	}
	return slices.DeleteFunc(view.published(), func(addr netip.Addr) bool {
		server := view.servers[addr]
		if server == nil {
			return true // The entry is an existing address that the Service keeps for now.
		}
		return view.ipMode(addr) == corev1.LoadBalancerIPModeVIP && announcingDirector(server, addr) == ""
	})
}

// writeStatus writes the status of a Service, unless the Service has changed since it was read.
func (c *Controller) writeStatus(ctx context.Context, view *serviceView, changed *corev1.Service) error {
	patch := client.MergeFromWithOptions(view.service, client.MergeFromWithOptimisticLock{})
	if err := c.concurrently(func() error { return c.Client.Status().Patch(ctx, changed, patch) }); err != nil {
		return fmt.Errorf("writing the status of Service %s: %w", view.name, err)
	}
	view.service = changed
	return nil
}
