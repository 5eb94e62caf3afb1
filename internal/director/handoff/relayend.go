package handoff

import (
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// maxRelayTime is longer than a router that has missed a move keeps sending to the previous director.
const maxRelayTime = 65 * time.Second

// Arrivals is what connection sync has brought from the other directors.
type Arrivals struct {
	// Complete has a bit for each group for which this director is active, and has the connections of its predecessor.
	Complete uint32
	// MessageAt is when the last message from each address arrived, and RecordsAt when the last one with records did.
	MessageAt map[netip.Addr]time.Time
	RecordsAt time.Time
	// Dropped means that the daemon had lost messages when a group last moved. Ports is that of ipvs.SyncState.
	Dropped bool
	Ports   int
}

// relayIsUnneeded reports whether the active director of a group knows every connection that the previous one does.
//
// The relay then only does harm. When a server is removed, the packets of its connections reach the previous director, which
// may still have that server. Its kernel syncs these connections seconds later, and the stale records replace the next
// connections of clients that have reconnected from the same port.
func (a Arrivals) relayIsUnneeded(group int, role state.Role, previous peers.Peer, now time.Time) bool {
	age := now.Sub(role.Since)
	complete := role.Leader && a.Complete&(1<<group) != 0 && age >= SyncDelay
	// A switch can stop forwarding multicast long after the transfer. The relay is then all that keeps the connections.
	heard := a.MessageAt[previous.SyncAddress].After(role.Since.Add(-SyncDelay))
	syncWorks := heard && !a.Dropped && previous.Sync.Ports <= max(a.Ports, 1)
	// Records may show that the previous director still accepts connections, the youngest of which are unknown here.
	previousIsIdle := now.Sub(a.RecordsAt) >= SyncDelay || age >= maxRelayTime
	return complete && syncWorks && previousIsIdle
}
