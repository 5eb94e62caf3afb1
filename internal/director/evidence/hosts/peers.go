package hosts

import (
	"cmp"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// peerDelay exceeds the time by which a peer can be late in noticing that a host has died.
const peerDelay = 3 * time.Second

// witnesses is the evidence of others on a host that a health check has found Silent.
type witnesses struct {
	// silentSince is zero unless the last check needed witnesses. The other fields are then zero too.
	silentSince time.Time
	answersPeer bool
	// renewal is the last value of Probes.RenewedAt, and renewalSeenAt is when it last changed.
	renewal, renewalSeenAt time.Time

	checkedAt time.Time
}

func (w *witnesses) recordCheck(needed bool, now time.Time) {
	if !needed || !w.needed(now) {
		*w = witnesses{}
	}
	if needed {
		w.silentSince = cmp.Or(w.silentSince, now)
	}
	w.checkedAt = now
}

func (w *witnesses) checked(now time.Time) bool { return now.Sub(w.checkedAt) <= idleTimeout }

func (w *witnesses) needed(now time.Time) bool { return w.checked(now) && !w.silentSince.IsZero() }

// recordLease compares two reads, because the node's clock may differ from this one.
func (w *witnesses) recordLease(renewal, now time.Time) {
	if !w.renewal.IsZero() && renewal.After(w.renewal) {
		w.renewalSeenAt = now
	}
	w.renewal = renewal
}

// isCurrent reports whether a member's state is from its own recent heartbeat.
func isCurrent(m gossip.Member) bool { return m.Liveness.Heard() && !m.Relayed }

// Exchange reads which of the silent hosts answer a peer. Its result publishes those hosts, and which of the
// peers' silent hosts answer here. Call it twice a second.
func (t *Table) Exchange(peers gossip.View) (publish func(*gossip.State)) {
	var questioned, confirmed, silent, answering []gossip.AddressHash
	for _, m := range peers.Members {
		if isCurrent(m) {
			questioned = append(questioned, m.State.Servers.SilentHosts...)
			confirmed = append(confirmed, m.State.Servers.AnsweringHosts...)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for addr, r := range t.records {
		switch w := &r.witnesses; {
		case w.needed(now):
			silent = append(silent, gossip.HashOf(addr))
			w.answersPeer = now.Sub(w.silentSince) >= peerDelay && slices.Contains(confirmed, gossip.HashOf(addr))
		case len(questioned) > 0 && w.checked(now) && slices.Contains(questioned, gossip.HashOf(addr)):
			if a := r.assess(now); a.Reach == Reached && a.Delivers {
				answering = append(answering, gossip.HashOf(addr))
			}
		}
	}
	return func(s *gossip.State) {
		s.Servers.SilentHosts = lowest(silent)
		s.Servers.AnsweringHosts = lowest(answering)
	}
}

func lowest(hashes []gossip.AddressHash) []gossip.AddressHash {
	slices.Sort(hashes)
	return hashes[:min(len(hashes), gossip.MaxHosts)]
}
