package peerprobe

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
)

func TestASilentRouterIsNeverForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		f.cfg.Routers = func() []netip.Addr { return []netip.Addr{gateway} }
		withRouter, withoutRouter := answers{gateway: {otherMAC}, server: {otherMAC}}, answers{server: {otherMAC}}
		f.answers = withoutRouter
		go f.watchReferences(t.Context(), f)
		for _, step := range []struct {
			answers answers
			want    election.Routers
		}{
			{withoutRouter, election.RoutersUnheard},
			{withRouter, election.RouterReplied},
			{withoutRouter, election.RoutersSilent},
			{withRouter, election.RouterReplied},
		} {
			f.setAnswers(step.answers)
			statetest.Advance(3 * referenceExpiry)
			results, err := f.probe(t.Context(), f, "lb-2")
			if got := results[0].Routers; got != step.want || err != nil {
				t.Errorf("the routers are %d, want %d: %v", got, step.want, err)
			}
			if got := f.RoutersSilent(); got != (step.want == election.RoutersSilent) {
				t.Errorf("RoutersSilent() = %t with the routers %d", got, step.want)
			}
		}
	})
}
