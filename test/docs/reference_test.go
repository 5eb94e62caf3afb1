package docs

import (
	"errors"
	"testing"

	"sigs.k8s.io/yaml"
)

// The reference is generated from values.yaml, so it would omit a value that only the schema has.
func TestEveryValueOfTheSchemaHasADefault(t *testing.T) {
	var schema struct {
		Properties map[string]struct{ Properties map[string]any }
	}
	var defaults map[string]any
	if err := errors.Join(
		yaml.Unmarshal([]byte(read(t, "charts/lvs-operator/values.schema.json")), &schema),
		yaml.Unmarshal([]byte(read(t, "charts/lvs-operator/values.yaml")), &defaults),
	); err != nil {
		t.Fatal(err)
	}
	delete(schema.Properties, "global") // Helm adds it to the values of a dependency.
	for name, value := range schema.Properties {
		if _, found := defaults[name]; !found {
			t.Errorf("values.yaml lacks %s", name)
		}
		section, _ := defaults[name].(map[string]any)
		for field := range value.Properties {
			if _, found := section[field]; !found {
				t.Errorf("values.yaml lacks %s.%s", name, field)
			}
		}
	}
}
