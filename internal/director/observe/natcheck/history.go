package natcheck

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// minUnanswered is how many connections must go without any reply.
	minUnanswered = 3
	// expiry is how long they count without a new one. Only traffic can show a repair.
	expiry = 5 * time.Minute
)

// history follows the counters of one destination.
type history struct {
	connections, replies uint64
	// unanswered counts the connections since the last reply. overdue is its previous value, which
	// leaves out handshakes in progress.
	unanswered, overdue uint64
	// replying means that a reply passed since the previous reading.
	replying    bool
	connectedAt time.Time
}

// next returns the history after a reading.
func (h history) next(traffic telemetry.Traffic, now time.Time) history {
	next := history{connections: traffic.Connections, connectedAt: h.connectedAt}
	if traffic.Sent != nil {
		next.replies = traffic.Sent.Packets
	}
	if next.connections != h.connections {
		next.connectedAt = now
	}
	// The counters start over when the destination is added again.
	next.replying = next.replies > h.replies
	if next.replies == h.replies && next.connections >= h.connections && now.Sub(next.connectedAt) < expiry {
		next.overdue, next.unanswered = h.unanswered, h.unanswered+next.connections-h.connections
	}
	return next
}

// silent reports whether the server's replies are missing. With several ports, its firewall may be
// dropping a scan of the unused ones, so it counts only if it has never replied.
func (h history) silent(severalPorts bool) bool {
	return h.overdue >= minUnanswered && (!severalPorts || h.replies == 0)
}
