package programmer

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestEqualComparesNewFields(t *testing.T) {
	fields.CheckEqual(t, "KernelAnswers.equal in internal/programmer/answers.go", func(a, b KernelAnswers) bool {
		b.Placement = a.Placement // It is compared by identity.
		return a.equal(b)
	}, "Placement")
}
