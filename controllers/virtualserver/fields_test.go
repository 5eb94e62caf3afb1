package virtualserver

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestSameStateComparesNewFields(t *testing.T) {
	fields.CheckEqual(t, "sameState in controllers/virtualserver/schedule.go", sameState)
}
