//go:build install

package install

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// sample returns a value with every field of a schema. Its strings satisfy the chart's schema, but not the API server.
func sample(name string, schema *apiextensionsv1.JSONSchemaProps) any {
	switch {
	case len(schema.Enum) > 0:
		return strings.Trim(string(schema.Enum[0].Raw), `"`)
	case schema.AdditionalProperties != nil:
		return map[string]any{"key": sample(name, schema.AdditionalProperties.Schema)}
	case schema.Type == "object":
		object := map[string]any{}
		for key, field := range schema.Properties {
			object[key] = sample(key, &field)
		}
		return object
	case schema.Type == "array":
		return []any{sample(name, schema.Items.Schema)}
	case schema.Type == "integer" && schema.Maximum != nil:
		return *schema.Maximum
	case schema.Type == "integer":
		return 1.0
	case schema.Type == "boolean":
		return true
	case name == "addresses" || name == "realServers":
		return "192.0.2.1"
	default:
		return "text"
	}
}

func TestEveryPoolFieldIsAValue(t *testing.T) {
	var crd apiextensionsv1.CustomResourceDefinition
	read(t, "config/crd/lvs-operator.io_directorpools.yaml", &crd)
	spec := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
	want := sample("spec", &spec)
	values, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	got := chart(t, "--set", "forceRevision=1", "--set-json", "pool="+string(values))["DirectorPool/default"].Object["spec"]
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the pool differs (-values +rendered):\n%s", diff)
	}
	var defaults struct{ Pool map[string]any }
	read(t, "charts/lvs-operator/values.yaml", &defaults)
	for field := range spec.Properties {
		if _, found := defaults.Pool[field]; !found {
			t.Errorf("values.yaml does not describe pool.%s", field)
		}
	}
}
