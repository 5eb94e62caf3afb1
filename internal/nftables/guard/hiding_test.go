package guard

import (
	"testing"
)

func TestAnUndecidedGuardHidesAsThatOfTheProcessBefore(t *testing.T) {
	for _, c := range describe(Settings{}).Chains {
		if name := c.Chain.Name; (name == "mark" || name == "reveal") && (!c.Kept || len(c.Rules) > 0) {
			t.Errorf("%d rules of an earlier process's are replaced in %s", len(c.Rules), name)
		}
	}
}
