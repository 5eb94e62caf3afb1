package gossip

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestEqualComparesNewFields(t *testing.T) {
	fields.CheckEqual(t, "State.equal in internal/gossip/state.go", State.equal)
}
