// Package conditions builds the statuses, events and server-side apply configurations of
// VirtualServers, Directors and RealServerNodes. It is pure: callers pass the time and the object
// with its current status.
//
// Start with the functions VirtualServer, Director and RealServerNode. Most messages that operators
// read are written here or in package plan: name the problem, the object and the remedy.
package conditions

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// Failure describes a problem. Reason is a constant of v1alpha1. The zero value means no failure.
type Failure struct {
	Reason, Message string
}

func (f Failure) isSet() bool { return f != Failure{} }

// NATFailure is why the connections to a NAT destination fail.
type NATFailure struct {
	Reason, Message string
	// Command repairs the director's node. It is empty if the fault is elsewhere.
	Command string
}

func (f NATFailure) failure() Failure { return Failure{Reason: f.Reason, Message: f.Message} }

// maxMessageLength is the API server's limit for a condition's message.
const maxMessageLength = 32768

// conditionSet collects conditions, preserving the transition time of those whose status is
// unchanged.
type conditionSet struct {
	previous   []metav1.Condition
	generation int64
	now        time.Time
	conditions []metav1.Condition
}

func (s *conditionSet) set(kind string, status metav1.ConditionStatus, reason, message string) metav1.Condition {
	condition := metav1.Condition{
		Type: kind, Status: status, Reason: reason,
		Message:            abbreviate.Text(message, maxMessageLength),
		ObservedGeneration: s.generation,
		LastTransitionTime: seconds(s.now),
	}
	if before := meta.FindStatusCondition(s.previous, kind); before != nil && before.Status == status && !before.LastTransitionTime.IsZero() {
		condition.LastTransitionTime = before.LastTransitionTime
	}
	s.conditions = append(s.conditions, condition)
	return condition
}

// seconds truncates a time as the API does, so that a status equals its stored form.
func seconds(t time.Time) metav1.Time {
	return metav1.NewTime(t.Truncate(time.Second))
}

// joinLimited joins as many texts as fit in a display field, and appends the number of the rest.
func joinLimited(texts []string, separator string) string {
	const limit = 1024
	const reserve = len(" +0123456789")
	joined := ""
	for i, text := range texts {
		next := joined + text
		if i > 0 {
			next = joined + separator + text
		}
		if len(next) > limit-reserve && len(strings.Join(texts, separator)) > limit {
			return fmt.Sprintf("%s +%d", joined, len(texts)-i)
		}
		joined = next
	}
	return joined
}

// addressesOf returns the valid VIPs of a VirtualServer in spec order.
func addressesOf(vs *v1alpha1.VirtualServer) []netip.Addr {
	addresses := make([]netip.Addr, 0, len(vs.Spec.Addresses))
	for _, text := range vs.Spec.Addresses {
		if addr, err := netip.ParseAddr(string(text)); err == nil {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

// firstFew lists the first five texts and counts the rest.
func firstFew(texts []string) string {
	const limit = 5
	return abbreviate.List(texts, limit)
}

// texts returns the string forms of the first limit values.
func texts[T fmt.Stringer](values []T, limit int) []string {
	var texts []string
	for _, value := range values[:min(len(values), limit)] {
		texts = append(texts, value.String())
	}
	return texts
}
