package manifest

import (
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestAWrongTypeIsReportedWithTheNamesOfTheFile(t *testing.T) {
	type allocation struct {
		Priority   int
		Namespaces []string
	}
	type selector struct{ MatchLabels map[string]string }
	for _, tc := range []struct {
		text string
		into any
		want string
	}{
		{"[100]", new([]string), "the value has the type number instead of string"},
		{"{priority: high}", new(allocation), "priority has the type string instead of int"},
		{"{namespaces: [a, 2024]}", new(allocation), "namespaces has the type number instead of string"},
		{"{matchLabels: {vlan.100: true}}", new(selector), "matchLabels.vlan.100 has the type bool instead of string"},
		{"[{matchLabels: {example.org/Rack.7: 1}}]", new([]selector), "matchLabels.example.org/Rack.7 has the type number instead of string"},
	} {
		var node yaml.Node
		if err := yaml.Unmarshal([]byte(tc.text), &node); err != nil {
			t.Fatal(err)
		}
		if err := decodeStrictly(node.Content[0], tc.into); err == nil || err.Error() != tc.want {
			t.Errorf("%s: got the error %v, want %q", tc.text, err, tc.want)
		}
	}
}
