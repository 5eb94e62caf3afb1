package netstate

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/fields"
)

// The rules are rewritten only if Equal reports a change.
func TestEqualComparesNewFields(t *testing.T) {
	fields.CheckEqual(t, "LastHop.Equal or Backends.Equal in internal/netstate/lasthop.go", LastHop.Equal, "Vacated", "Remote", "Own", "Services.Finishing", "Services.Unused")
	fields.CheckEqual(t, "Translation.Equal in internal/netstate/nat.go", Translation.Equal)
}
