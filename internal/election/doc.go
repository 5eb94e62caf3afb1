// Package election decides which director announces the VIPs of a group. docs/concepts/failover.md
// describes the behavior and the reasons for it.
//
// Start with [Decide], a pure function from a [View] to a [Decision]. It has one method for each
// state of the group's Lease, and delegates narrower questions:
//
//   - ranking: which director is preferred?
//   - handoverPolicy: should the holder release the Lease, or a standby request it?
//   - failureDetector: is the active director dead?
//   - [PeerReports]: what do the peers claim by gossip?
//
// A tracker builds each View from events. An [Elector] runs the tracker and does all I/O.
//
// # Safety
//
// Assume that all directors honor [Fence], that the API server answers within a sixth of the lease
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
