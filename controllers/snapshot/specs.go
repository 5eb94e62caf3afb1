package snapshot

import (
	"reflect"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// SpecChanged replaces predicate.GenerationChangedPredicate for objects with a field Spec. A generation can repeat with
// another spec, if etcd is restored or the object is recreated while a watch is interrupted.
func SpecChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return !sameSpec(e.ObjectOld, e.ObjectNew) }}
}

func sameSpec(a, b client.Object) bool {
	specOf := func(object client.Object) any {
		return reflect.ValueOf(object).Elem().FieldByName("Spec").Addr().Interface()
	}
	return a.GetUID() == b.GetUID() && a.GetGeneration() == b.GetGeneration() && reflect.DeepEqual(specOf(a), specOf(b))
}
