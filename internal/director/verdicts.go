package director

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// word is what the active director last said of a service, and whether this one has
// taken its place since.
type word struct {
	gossip.ReceivedReport
	succeeded bool
}

// fresh says whether a word is still to be gone by.
func (w word) fresh(now time.Time) bool { return now.Sub(w.At) <= gossip.ReportTTL }

// speaker returns the node of the other director that claims a group best by its own
// word; empty if none does. It may be dead: until somebody takes over, its last word
// is what its table was.
func speaker(view gossip.View, group int) string {
	node, best := "", gossip.Claim{}
	for _, m := range view.Members {
		if m.Left || m.Relayed || m.HeardAt.IsZero() {
			continue
		}
		for _, c := range m.State.Claims {
			better := c.Epoch > best.Epoch || c.Epoch == best.Epoch && c.Confirmed && !best.Confirmed
			if c.Group == group && (node == "" || better) {
				node, best = m.Node, c
			}
		}
	}
	return node
}

// exchangeVerdicts tells the other directors which servers this one gives new connections to,
// for the groups that it announces, and hears of the others' groups.
func (s *session) exchangeVerdicts() {
	if s.d.cfg.Gossip == nil {
		return
	}
	s.mu.Lock()
	announced := make([]bool, len(s.groups))
	for i, g := range s.groups {
		announced[i] = g.decision.Announce
	}
	s.mu.Unlock()
	groupOf := func(vip netip.Addr) int { return election.GroupOf(vip, len(announced)) }

	told := slices.DeleteFunc(s.d.worker.HealthReports(), func(v gossip.HealthReport) bool { return !announced[groupOf(v.Service.VIP)] })
	s.gossip.tellVerdicts(told)

	view := s.gossip.view()
	speakers := make([]string, len(announced))
	for i := range announced {
		if !announced[i] {
			speakers[i] = speaker(view, i)
		}
	}
	said := map[gossip.Service]gossip.ReceivedReport{}
	for _, node := range slices.Compact(slices.Sorted(slices.Values(speakers))) {
		for service, heard := range s.gossip.verdicts(node) {
			if speakers[groupOf(service.VIP)] == node {
				said[service] = heard
			}
		}
	}
	s.takeVerdicts(said, func(vip netip.Addr) bool { return announced[groupOf(vip)] })
}

// takeVerdicts notes what was said, and has those VIPs looked at of which something else is
// to be believed now. What was said before lasts until something newer is, or until
// it is too old.
func (s *session) takeVerdicts(said map[gossip.Service]gossip.ReceivedReport, announced func(netip.Addr) bool) {
	now := s.now()
	s.mu.Lock()
	next := make(map[gossip.Service]word, len(said))
	for service, before := range s.words {
		if before.fresh(now) {
			next[service] = word{before.ReceivedReport, announced(service.VIP)}
		}
	}
	for service, heard := range said {
		if w := (word{ReceivedReport: heard}); w.fresh(now) {
			next[service] = w
		}
	}
	changed := map[netip.Addr]bool{}
	for service, w := range next {
		if before, there := s.words[service]; !there || before.HealthReport != w.HealthReport || before.succeeded != w.succeeded {
			changed[service.VIP] = true
		}
	}
	for service := range s.words {
		if _, lasts := next[service]; !lasts {
			changed[service.VIP] = true
		}
	}
	s.words = next
	s.mu.Unlock()
	for _, vip := range slices.SortedFunc(maps.Keys(changed), netip.Addr.Compare) {
		s.d.worker.Enqueue(netstate.Key{Addr: vip})
	}
}

// hears returns what the active director says of the servers of a plan. This one's
// own verdicts count more once it has taken its place: its word only stands in for
// those that are missing.
func (d *Director) hears(desired plan.Desired) programmer.PeerVerdicts {
	s := d.present()
	if s == nil {
		return programmer.PeerVerdicts{}
	}
	now := s.now()
	s.mu.Lock()
	words, announced := s.words, s.of(desired.Key.Addr).decision.Announce
	s.mu.Unlock()
	verdicts := programmer.PeerHealth(desired, func(service gossip.Service) (gossip.HealthReport, bool) {
		w, known := words[service]
		return w.HealthReport, known && w.fresh(now)
	})
	return programmer.PeerVerdicts{Statuses: verdicts, OwnFirst: announced}
}
