package director

import (
	"context"
	"fmt"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// followUp has the kernel, and the other directors, follow what was judged, until ctx
// ends. No election waits for that.
func (s *session) followUp(ctx context.Context) {
	var measured time.Time
	var told holdings
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.judged:
		}
		s.answer()
		s.nameDirectors(ctx)
		s.exchangeVerdicts()
		s.relayOn(ctx)
		s.tellSchedulers()
		s.resyncSoon()
		if now := s.holdings(); now != told {
			told = now
			s.d.cfg.Changed(netstate.Key{})
		}
		if time.Since(measured) >= judgeEvery {
			measured = time.Now()
			s.measure()
		}
	}
}

// holdings is what the director's status says of all VIPs together. The worker tells of single VIPs only,
// and a new director waits until this one's status says that its kernel answers no more.
type holdings struct {
	vips      int
	answering bool
}

func (s *session) holdings() holdings {
	vips, _, _, answering := s.d.worker.Counts()
	return holdings{vips, answering}
}

// measure keeps the metrics.
func (s *session) measure() {
	_, _, _, answering := s.d.worker.Counts()
	s.d.cfg.Metrics.serving(s.advertising.count(), s.d.worker.QuorumsLost(), s.d.health.Failing(), answering)
	relaying := s.relaying()
	s.d.cfg.Metrics.isolated(s.isolated())
	for _, g := range s.groups {
		renewed := g.elector.Status().RenewSent
		if !renewed.IsZero() {
			renewed = time.Now().Add(renewed.Sub(s.now()))
		}
		s.d.cfg.Metrics.lease(s.name, fmt.Sprint(g.number), renewed, relaying[g])
	}
}

// answer lets the kernel answer for the VIPs that are this director's while no
// other director could take them. A crash gives no warning, so it does as soon as
// the director is alone. What an earlier process left is taken away once there is
// others, or another director holds the Lease, and not because this one has yet to
// find out.
func (s *session) answer() {
	presence := s.d.presence()
	s.mu.Lock()
	link, served := s.node.link.Name, s.node.err == nil
	how := programmer.Answers{Groups: len(s.groups)}
	for _, g := range s.groups {
		reason := g.decision.Reason
		switch {
		case presence == othersPresent || reason == election.HeldByOther || reason == election.Expired || reason == election.HolderDead:
			how.Decided = how.Decided.With(g.number)
		case presence == alone && g.decision.Announce && served && link != "":
			how.Decided, how.On, how.Link = how.Decided.With(g.number), how.On.With(g.number), link
		}
	}
	s.mu.Unlock()
	if how.Decided != 0 {
		s.d.worker.Answer(how)
	}
}
