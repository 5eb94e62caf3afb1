package conditions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	// ReporterManager is the field manager of a VirtualServer's status, except for addresses that
	// another director announces. The active director of the first address's group uses it.
	ReporterManager = "lvs-director/reporter"
	// AliveManager is the field manager of the Alive condition and of display.state of all Directors.
	AliveManager = "lvs-director/alive"
	// DirectorManager is the field manager that a director uses for its own status.
	DirectorManager = "lvs-director"
)

// AddressesManager is the field manager of the status.addresses entries of a group whose active
// director is not the reporter. It is named after the group so that a successor takes the entries
// over and can remove them; a manager for each director would keep a dead one's entries forever.
func AddressesManager(pool string, group int32) string {
	return fmt.Sprintf("lvs-director/%s-%d", pool, group)
}

// AddressesApply returns the status apply configuration for the addresses of one group. If there
// are none, applying it releases the group's previous entries.
func AddressesApply(vs *v1alpha1.VirtualServer, group int32, desired v1alpha1.VirtualServerStatus) (*unstructured.Unstructured, error) {
	return applyOf("VirtualServer", vs.ObjectMeta, &v1alpha1.VirtualServerStatus{Addresses: ofGroup(desired.Addresses, group)})
}

// Superseded reports whether a group's AddressesManager still owns fields. A reporter that takes over
// a group from another director must release them with AddressesApply; otherwise they could never be removed.
func Superseded(cached *v1alpha1.VirtualServer, group int32) bool {
	manager := AddressesManager(cached.Spec.DirectorPoolName, group)
	return slices.ContainsFunc(cached.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == manager })
}

// AddressesDiffer reports whether AddressesApply would change the object.
func AddressesDiffer(cached *v1alpha1.VirtualServer, group int32, desired v1alpha1.VirtualServerStatus) bool {
	return !equality.Semantic.DeepEqual(byAddress(ofGroup(cached.Status.Addresses, group)), byAddress(ofGroup(desired.Addresses, group)))
}

func ofGroup(all []v1alpha1.AddressStatus, group int32) []v1alpha1.AddressStatus {
	return slices.DeleteFunc(slices.Clone(all), func(a v1alpha1.AddressStatus) bool { return a.Group != group })
}

// byAddress indexes entries, whose order the API server chooses when there are several managers.
func byAddress(all []v1alpha1.AddressStatus) map[string]v1alpha1.AddressStatus {
	by := make(map[string]v1alpha1.AddressStatus, len(all))
	for _, status := range all {
		by[status.Address] = status
	}
	return by
}

// Groups returns the sorted groups that have addresses in the current or the desired status.
func Groups(cached *v1alpha1.VirtualServer, desired v1alpha1.VirtualServerStatus) []int32 {
	groups := map[int32]struct{}{}
	for _, status := range slices.Concat(cached.Status.Addresses, desired.Addresses) {
		groups[status.Group] = struct{}{}
	}
	return slices.Sorted(maps.Keys(groups))
}

// ReporterApply returns the status apply configuration for everything except egress and the addresses outside
// the given groups.
func ReporterApply(vs *v1alpha1.VirtualServer, desired v1alpha1.VirtualServerStatus, groups ...int32) (*unstructured.Unstructured, error) {
	desired.Egress = nil
	desired.Addresses = slices.DeleteFunc(slices.Clone(desired.Addresses), func(a v1alpha1.AddressStatus) bool {
		return !slices.Contains(groups, a.Group)
	})
	return applyOf("VirtualServer", vs.ObjectMeta, &desired)
}

// ReportDiffers reports whether ReporterApply without groups would change the object.
func ReportDiffers(cached *v1alpha1.VirtualServer, desired v1alpha1.VirtualServerStatus) bool {
	have := cached.Status
	have.Egress, desired.Egress = nil, nil
	have.Addresses, desired.Addresses = nil, nil
	have.Conditions, desired.Conditions = byType(have.Conditions), byType(desired.Conditions)
	return !equality.Semantic.DeepEqual(have, desired)
}

func byType(conditions []metav1.Condition) []metav1.Condition {
	return slices.SortedFunc(slices.Values(conditions), func(a, b metav1.Condition) int { return cmp.Compare(a.Type, b.Type) })
}

// DirectorApply returns the status apply configuration of a Director.
func DirectorApply(director *v1alpha1.Director, desired v1alpha1.DirectorStatus) (*unstructured.Unstructured, error) {
	return applyOf("Director", director.ObjectMeta, &desired)
}

// DirectorDiffers reports whether DirectorApply would change the object. It ignores the Alive
// condition and display.state, which another director writes.
func DirectorDiffers(cached *v1alpha1.Director, desired v1alpha1.DirectorStatus) bool {
	have := cached.Status
	if have.Display != nil {
		have.Display = have.Display.DeepCopy()
		have.Display.State = ""
	}
	have.Conditions = slices.DeleteFunc(slices.Clone(have.Conditions), func(c metav1.Condition) bool { return c.Type == v1alpha1.ConditionAlive })
	have.Conditions, desired.Conditions = byType(have.Conditions), byType(desired.Conditions)
	return !equality.Semantic.DeepEqual(have, desired)
}

// Alive returns the Alive condition of a Director. An empty reason means that it is alive.
func Alive(director *v1alpha1.Director, reason, message string, now time.Time) metav1.Condition {
	set := &conditionSet{previous: director.Status.Conditions, generation: director.Generation, now: now}
	if reason == "" {
		return set.set(v1alpha1.ConditionAlive, metav1.ConditionTrue, v1alpha1.ReasonAlive, "the director's node and pod are ready")
	}
	return set.set(v1alpha1.ConditionAlive, metav1.ConditionFalse, reason, message)
}

// AliveApply returns the status apply configuration for the Alive condition and display.state. They share a field
// manager, so a writer that does not know the state removes it, instead of leaving it stale.
func AliveApply(director *v1alpha1.Director, alive metav1.Condition, state string) (*unstructured.Unstructured, error) {
	return applyOf("Director", director.ObjectMeta, &v1alpha1.DirectorStatus{
		Conditions: []metav1.Condition{alive}, Display: &v1alpha1.DirectorDisplay{State: state},
	})
}

// applyOf returns an object with only its identity and status, since server-side apply takes
// ownership of every field that it sends.
func applyOf(kind string, object metav1.ObjectMeta, status any) (*unstructured.Unstructured, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(status)
	if err != nil {
		return nil, fmt.Errorf("writing the status of %s %s: %w", kind, object.Name, err)
	}
	apply := &unstructured.Unstructured{Object: map[string]any{}}
	if len(fields) > 0 {
		apply.Object["status"] = fields // An empty status would be owned too.
	}
	apply.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind(kind))
	apply.SetNamespace(object.Namespace)
	apply.SetName(object.Name)
	return apply, nil
}
