package ipam

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestEqualComparesNewFields(t *testing.T) {
	fields.CheckEqual(t, "Holder.equal in internal/ipam/claims.go", Holder.equal)
}
