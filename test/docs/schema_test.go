package docs

import (
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// jsonSchema is the part that the chart's schema and a CRD have in common.
type jsonSchema struct {
	Ref                     string `json:"$ref"`
	Properties, Definitions map[string]jsonSchema
	Items                   *jsonSchema
	Enum                    []any
	AdditionalProperties    any
}

// The chart passes the value pool on to the DirectorPool, but Helm first rejects whatever the schema lacks.
func TestChartAcceptsEveryFieldOfThePool(t *testing.T) {
	const schemaFile = "charts/lvs-operator/values.schema.json"
	var chart jsonSchema
	var crd struct {
		Spec struct {
			Versions []struct {
				Schema struct{ OpenAPIV3Schema jsonSchema }
			}
		}
	}
	for path, into := range map[string]any{schemaFile: &chart, "charts/lvs-operator/crds/lvs-operator.io_directorpools.yaml": &crd} {
		if err := yaml.Unmarshal([]byte(read(t, path)), into); err != nil {
			t.Fatal(err)
		}
	}
	var compare func(path string, api, values jsonSchema)
	compare = func(path string, api, values jsonSchema) {
		if name, found := strings.CutPrefix(values.Ref, "#/definitions/"); found {
			values = chart.Definitions[name]
		}
		for _, value := range api.Enum {
			if values.Enum != nil && !slices.Contains(values.Enum, value) {
				t.Errorf("add the value %v of %s to %s", value, path, schemaFile)
			}
		}
		if api.Items != nil && values.Items != nil {
			compare(path, *api.Items, *values.Items)
		}
		for name, field := range api.Properties {
			if value, found := values.Properties[name]; found {
				compare(path+"."+name, field, value)
			} else if values.AdditionalProperties == false {
				t.Errorf("add %s.%s to %s", path, name, schemaFile)
			}
		}
	}
	spec := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
	if len(spec.Properties) == 0 {
		t.Fatal("the CRD has no spec")
	}
	compare("pool", spec, chart.Properties["pool"])
}
