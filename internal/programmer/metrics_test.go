//go:build !kernel

// The guest that runs kernel tests does not have the docs.

package programmer

import (
	"os"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// hack/refdocs reads the declarations without running them, so this test compares its result with a registry.
func TestEveryMetricIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	NewMetrics(registry).operation(netstate.ServiceChange{}, nil)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if len(families) != 2 {
		t.Errorf("%d metrics are registered, want 2", len(families))
	}
	for _, family := range families {
		if entry := "`" + family.GetName() + "`** (" + strings.ToLower(family.GetType().String()); !strings.Contains(string(text), entry) {
			t.Errorf("docs/reference/metrics.md lacks the %s %s", family.GetType(), family.GetName())
		}
	}
}
