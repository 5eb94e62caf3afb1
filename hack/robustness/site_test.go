package robustness

import (
	"slices"
	"testing"
)

func TestFourSeedsHaveEveryTrait(t *testing.T) {
	for first := uint64(0); first < 400; first += 4 {
		var all Site
		for seed := first; seed < first+4; seed++ {
			site, err := ParseSite(SiteOf(seed).String())
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, site...)
		}
		if missing := slices.DeleteFunc(slices.Concat(uplinks, others), all.Has); len(missing) > 0 {
			t.Errorf("four seeds from %d lack %s", first, missing)
		}
	}
	for _, text := range []string{"", "bond,vlan", "token-ring"} {
		if _, err := ParseSite(text); err == nil {
			t.Errorf("ParseSite(%q) succeeded", text)
		}
	}
}
