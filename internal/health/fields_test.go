package health

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/fields"
)

// A probe keeps its state only while its Params stay the same, so they must not include its name or timing.
func TestParamsHoldTheOptionsAndNothingElse(t *testing.T) {
	fields.CheckEqual(t, "OptionsOf in internal/health/params.go", func(a, b v1alpha1.HealthCheck) bool {
		a.Type, b.Type = v1alpha1.HealthCheckICMP, v1alpha1.HealthCheckICMP // Its parser accepts any options.
		_, first, _ := Parse(&a)
		_, second, _ := Parse(&b)
		return first == second
	}, "Name", "Type", "Port", "Target", "Interval", "Timeout", "RetryInterval", "FailureThreshold", "SuccessThreshold", "InitialState",
		"HTTP.Statuses.IntVal") // The example's status is a string.
}
