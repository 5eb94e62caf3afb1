package guard

import "testing"

func TestAnUndecidedGuardHidesAsThatOfTheProcessBefore(t *testing.T) {
	for _, c := range describe(Settings{}).chains {
		if name := c.chain.Name; (name == "mark" || name == "reveal") && (!c.kept || len(c.rules) > 0) {
			t.Errorf("%d rules of an earlier process's are replaced in %s", len(c.rules), name)
		}
	}
}
