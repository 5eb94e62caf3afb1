// Package election decides which director announces the VIPs of a group. docs/concepts/failover.md
// describes the behavior, and docs/dev/design-election.md the invariants and the limits.
//
// Start with [Decide], a pure function from a [View] to a [Decision]. It has one method for each
// state of the group's Lease, and delegates narrower questions:
//
//   - ranking: which director is preferred?
//   - handoverPolicy: should the holder release the Lease, or a standby request it?
//   - failureDetector: is the active director dead?
//   - [PeerReports]: what do the peers claim by gossip?
//
// A tracker builds each View from events. An [Elector] steps the tracker in the [liveness.Loop], and does all I/O.
//
// # Terms
//
//   - A group is a set of VIPs that share one Kubernetes Lease. Each group has its own Elector.
//   - The holder is the director that the Lease names. A director is active, or announces, while
//     it answers ARP and NDP for the VIPs. The two can differ, as in a handover or an outage.
//   - A candidate is a director that is ready to take over. See [Candidacy].
//   - An epoch numbers a term as the active director, like a Raft term. Each acquisition and each
//     provisional claim starts a higher one.
//   - A [Claim] tells peers by gossip that a director is active. It is confirmed if an unexpired
//     Lease backs it, and provisional if the director took over without the API server.
//   - A pause and a stall are a short and a long time in which this process did not run. See [liveness.Stalls].
//
// # Safety
//
// Assume that all directors honor [MaxDecisionAge], that the API server answers within a sixth of the lease
// duration, and that only directors write the Lease. Then two directors never announce a group at
// once, even if processes stall, except:
//
//   - during a handover, for at most [HandoverLimit];
//   - while the holder is cut off from the L2 network;
//   - when a paused node was replaced and resumes, until it learns of its successor.
//
// If a user clears or deletes the Lease, the old and the new holder may overlap for one lease
// duration: the old one writes every third of it, and each write times out after a third. A
// director that cannot reach the API server overlaps with one that can until it receives that
// director's announcement, or reaches the API server again.
package election
