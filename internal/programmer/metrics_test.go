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
		if !strings.Contains(string(text), "`"+family.GetName()+"`") {
			t.Errorf("docs/reference/metrics.md does not name %s", family.GetName())
		}
	}
}
