package balancing

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// maxMessageBytes is the API's limit for the note of an event.
const maxMessageBytes = 1024

// Report records accepted settings on the Service as its last good ones, and emits events. It stores the patched
// Service in service, and returns the condition for the caller to write, or nil if nothing is declared.
func (d *Declaration) Report(ctx context.Context, service *corev1.Service, servers []*v1alpha1.VirtualServer) (*metav1.Condition, error) {
	if d.text == "" {
		if err := d.record(ctx, service); !isRefusal(err) {
			return nil, err
		}
		return nil, nil
	}
	maps.DeleteFunc(d.results, func(name string, _ result) bool {
		return !slices.ContainsFunc(servers, func(vs *v1alpha1.VirtualServer) bool { return vs.Name == name })
	})
	condition := d.condition(servers)
	if condition.Reason == v1alpha1.ReasonBalancingApplied || condition.Reason == v1alpha1.ReasonBalancingIgnored {
		// An admission policy of the cluster can refuse the record.
		if err := d.record(ctx, service); isRefusal(err) || errors.Is(err, errContested) {
			condition.Message += "; after a mistake, a new VirtualServer would lack these settings: " + err.Error()
		} else if err != nil {
			return nil, err
		}
	}
	condition.Type = v1alpha1.ConditionBalancingApplied
	condition.Message = shorten(condition.Message)
	condition.ObservedGeneration = service.Generation
	condition.LastTransitionTime = metav1.NewTime(d.tracker.Now())
	d.emit(service, condition)
	return &condition, nil
}

// RecheckAfter returns when the Service must be reconciled although nothing has changed, or 0.
func (d *Declaration) RecheckAfter() time.Duration {
	if d.event == "" || strings.HasPrefix(d.event, v1alpha1.ReasonBalancingApplied) {
		return 0
	}
	return max(time.Minute, d.eventTime.Add(recheckInterval).Sub(d.tracker.Now()))
}

// condition returns the status, reason and message for the worst result among the VirtualServers.
func (d *Declaration) condition(servers []*v1alpha1.VirtualServer) metav1.Condition {
	const subject = "the annotation " + v1alpha1.AnnotationBalancing
	var mistake, ignored, limitGap, fields string
	pending := len(servers) == 0
	byName := func(a, b *v1alpha1.VirtualServer) int { return cmp.Compare(a.Name, b.Name) }
	for _, vs := range slices.SortedFunc(slices.Values(servers), byName) {
		last := d.results[vs.Name]
		pending = pending || last.version != versionOf(vs)
		mistake = cmp.Or(mistake, last.mistake)
		ignored = cmp.Or(ignored, last.ignored)
		limitGap = cmp.Or(limitGap, last.limitGap)
		fields = last.version.fields
	}
	if pending && mistake == "" {
		if _, err := parse(d.text); err != nil {
			mistake = err.Error()
		}
	}
	switch {
	case mistake != "":
		message := subject + " is refused: " + mistake
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonBalancingInvalid, Message: message}
	case pending:
		return metav1.Condition{Status: metav1.ConditionUnknown, Reason: v1alpha1.ReasonPending, Message: subject +
			" is validated when the manager writes the Service's VirtualServers; see the condition " + v1alpha1.ConditionAddressReady}
	case ignored != "":
		message := subject + " is valid, but " + ignored
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonBalancingIgnored, Message: message}
	default:
		message := subject + " sets " + cmp.Or(strings.ReplaceAll(fields, ",", ", "), "no field")
		if limitGap != "" {
			message += "; " + limitGap
		}
		return metav1.Condition{Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonBalancingApplied, Message: message}
	}
}

// shorten omits the middle of a long message, because its end tells which settings apply.
func shorten(message string) string {
	const tail, gap = 200, " ... "
	if len(message) > maxMessageBytes {
		message = message[:maxMessageBytes-tail-len(gap)] + gap + message[len(message)-tail:]
	}
	return strings.ToValidUTF8(message, "")
}

var errContested = errors.New("another controller keeps removing the annotation " + v1alpha1.AnnotationLastGoodBalancing)

// record makes the annotation of last good settings equal to the text, or removes it if that is empty.
func (d *Declaration) record(ctx context.Context, service *corev1.Service) error {
	if service.Annotations[v1alpha1.AnnotationLastGoodBalancing] == d.text {
		return nil
	}
	if d.records.Contested(service.UID, service.Annotations[v1alpha1.AnnotationLastGoodBalancing], d.tracker.Now()) {
		return errContested
	}
	var value any
	if d.text != "" {
		value = d.text
	}
	// A patch computed from the cached Service, which lacks most annotations, could remove them all.
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"resourceVersion": service.ResourceVersion, "annotations": map[string]any{v1alpha1.AnnotationLastGoodBalancing: value},
	}})
	changed := &corev1.Service{Namespace: service.Namespace, Name: service.Name}
	if err == nil {
		err = d.tracker.Client.Patch(ctx, changed, client.RawPatch(types.MergePatchType, patch))
	}
	if err != nil {
		return fmt.Errorf("recording the last good settings: %w", err)
	}
	*service = *changed
	d.records = d.records.After(service.UID, d.text, d.tracker.Now())
	return nil
}

// emit records an event for a new result, and repeats a warning after recheckInterval.
func (d *Declaration) emit(service *corev1.Service, condition metav1.Condition) {
	if condition.Status == metav1.ConditionUnknown {
		d.event = ""
		return
	}
	now, event := d.tracker.Now(), condition.Reason+condition.Message+d.text
	kind, due := corev1.EventTypeWarning, event != d.event || now.Sub(d.eventTime) >= recheckInterval
	if condition.Status == metav1.ConditionTrue {
		// A new manager remembers no events. If the condition is already True, its predecessor has reported the
		// success, and each restart would otherwise repeat that for every Service.
		restarted := d.event == "" && meta.IsStatusConditionTrue(service.Status.Conditions, condition.Type)
		kind, due = corev1.EventTypeNormal, event != d.event && !restarted
	}
	d.event = event
	if due {
		d.eventTime = now
		d.tracker.Events.Eventf(service, nil, kind, condition.Reason, "Balance", "%s", condition.Message)
	}
}
