package peerprobe

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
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

// confirmSpy records the Suspicion of the last probe.
type confirmSpy struct {
	*fixture
	suspicion neighbor.Suspicion
}

func (s *confirmSpy) Confirm(ctx context.Context, targets []netip.Addr, suspicion neighbor.Suspicion) (neighbor.Result, error) {
	s.suspicion = suspicion
	return s.Probe(ctx, targets)
}

// A takeover does not need the reply of a router that has never answered.
func TestOnlyARouterThatHasAnsweredProlongsAProbe(t *testing.T) {
	for _, hasAnswered := range []bool{false, true} {
		f := newFixture()
		f.env.Peers().Gossip.Members[0].Liveness = liveness.Status{State: liveness.Overdue}
		f.cfg.Routers = func() []netip.Addr { return []netip.Addr{gateway} }
		f.answers = answers{server: {otherMAC}}
		if hasAnswered {
			f.answers[gateway] = f.answers[server]
		}
		f.probeReferences(t.Context(), f)
		spy := &confirmSpy{fixture: f}
		if _, err := f.probe(t.Context(), spy, "lb-2"); err != nil {
			t.Fatal(err)
		}
		awaited := slices.Contains(spy.suspicion.Routers, gateway)
		// Any other target gets requests even if the suspect answers.
		spared := slices.Contains(spy.suspicion.References, gateway)
		if awaited != hasAnswered || !spared {
			t.Errorf("the router has answered: %t, but the probe is %+v", hasAnswered, spy.suspicion)
		}
	}
}
