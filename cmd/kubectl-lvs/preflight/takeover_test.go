package preflight

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

func TestEarlyTakeoverNamesTheRemedy(t *testing.T) {
	for want, takeover := range map[string]conditions.Takeover{
		`^\[\]$`:          {},
		"ok standbys can": {Holder: "lb-1"},
		"warning lb-2: .*lb-1.*open the gossip port": {Holder: "lb-1", Unheard: true, OnlyARP: true},
		"warning lb-2: .*add a node":                 {Holder: "lb-1", NoReference: true},
		"warning lb-2: .*allow ICMP":                 {Holder: "lb-1", OnlyARP: true},
	} {
		var standby v1alpha1.Director
		standby.Name = "lb-2"
		standby.Status = conditions.Director(conditions.DirectorOutcome{Director: &standby, Programmed: true, Takeover: takeover})
		if got := fmt.Sprint(earlyTakeover([]v1alpha1.Director{standby})); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
