package manifest

import (
	"reflect"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// Distinct keeps the last definition of each object, as kubectl apply does, and reports earlier ones that differ.
// It ignores namespaces, because a base often has none, and its overlay sets one.
func Distinct(objects []Object, report source.Report) (distinct []Object) {
	last := map[[2]string]Object{}
	for _, o := range slices.Backward(objects) {
		key := [2]string{o.Type(), o.Metadata.Name}
		if kept, found := last[key]; !found || o.Metadata.Name == "" {
			last[key] = o
			distinct = append(distinct, o)
		} else if !reflect.DeepEqual(o.content(), kept.content()) {
			report.Errorf(o.Pos, "this definition of %.40s %.60q is not imported: it differs from %s; "+
				"import the output of kustomize build or kubectl get", o.Kind, o.Metadata.Name, kept.Pos)
		}
	}
	slices.Reverse(distinct)
	return distinct
}

// content returns the fields that the import reads, without their positions.
func (o Object) content() any {
	var fields struct{ Spec, Data map[string]any }
	if err := o.Decode(&fields); err != nil {
		return o.Pos // An invalid object equals no other.
	}
	return []any{fields, o.Metadata.Labels}
}
