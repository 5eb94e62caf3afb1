package roles

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

func TestOutlookReportsOnlyLastingObstacles(t *testing.T) {
	view := &state.View{Groups: []*state.Group{{Role: state.Role{Holder: "lb-2", Previous: "lb-2"}}}}
	view.Groups[0].Epoch = 7
	heard := gossip.Member{Node: "lb-2", Liveness: statetest.Alive, DirectClaims: []gossip.Claim{{Epoch: 7}}}
	dead, outdated := heard, heard
	dead.Liveness = statetest.Dead
	outdated.DirectClaims = []gossip.Claim{{Epoch: 6}}
	for name, tc := range map[string]struct {
		holder gossip.Member
		want   Prospect
	}{
		"ready":                  {heard, Prospect{}},
		"never heard":            {gossip.Member{}, Prospect{Unheard: true}},
		"heard in another epoch": {outdated, Prospect{Unheard: true}},
		"dead, but renewing":     {dead, Prospect{Unheard: true}},
		"no reference":           {heard, Prospect{NoReference: true}},
		"no answer above ARP":    {heard, Prospect{OnlyARP: true}},
	} {
		o := Outlook{Evidence: func(string) (bool, bool) { return !tc.want.NoReference, !tc.want.OnlyARP }}
		members, now := gossip.View{Members: []gossip.Member{tc.holder}}, time.Now()
		if changed := o.Update(view, members, now); changed != (name == "ready") {
			t.Errorf("%s: reported at once = %t", name, changed)
		}
		o.Update(view, members, now.Add(outlookDelay))
		tc.want.Holder = "lb-2"
		if got := o.Current(); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}
