package election

import "time"

// Claim is what an active director publishes by gossip. A standby publishes the zero Claim.
type Claim struct {
	// Epoch is that of the Lease or of the provisional claim.
	Epoch int64
	// Confirmed means that the director holds an unexpired Lease.
	Confirmed bool
	// Yielding means that the director announces only until a peer takes over.
	Yielding bool
}

// claim returns the Claim to publish for a decision.
func (v *View) claim(d Decision) Claim {
	if !d.Announce {
		return Claim{}
	}
	c := Claim{Confirmed: d.Confirmed}
	switch {
	case v.Lease.heldBy(v.Self) && d.Reason != Provisional:
		c.Epoch = v.Lease.Epoch
	case d.Reason == Provisional && v.Own.Provisional.Epoch == 0:
		c.Epoch = d.Epoch
	default:
		c.Epoch, _ = v.ownEpoch()
	}
	releasing := d.Write == Release || v.Own.Handover.started() || !v.Own.Handover.PendingAt.IsZero()
	// A director that has to give up the group but cannot write the Lease has only gossip to say so. A yielding claim
	// invites a standby to take over, and this director announces until one does.
	partitioned := !v.Own.APIPartitionSince.IsZero() && !v.Now.Before(v.Own.APIPartitionSince.Add(apiPartitionTimeout))
	cannotRelease := v.Self.Unfit && !d.Confirmed
	c.Yielding = v.Self.Terminating || releasing || partitioned || cannotRelease
	return c
}

// apiPartitionTimeout is how long a director that cannot reach the API server keeps a group when
// a candidate can. It would otherwise forward by an outdated configuration forever.
const apiPartitionTimeout = 10 * time.Second

// ownEpoch returns the epoch in which this director announces or would resume, and whether it
// lacks a Lease for that epoch.
func (v *View) ownEpoch() (epoch int64, provisional bool) {
	switch {
	case v.Own.Provisional.Epoch > 0:
		return v.Own.Provisional.Epoch, true
	case v.Lease.present() && v.Lease.Holder == v.Self.Node:
		return v.Lease.Epoch, false
	case v.Own.Restored:
		return v.Own.Epoch, true
	default:
		return v.Own.ClaimedEpoch, false
	}
}

// outclaimed reports whether a live peer's claim beats this director's unconfirmed one. A
// confirmed claim to the current Lease beats any provisional claim. Otherwise the higher epoch
// wins, then the confirmed claim, then the rendezvous hash.
func (v *View) outclaimed() bool {
	epoch, provisional := v.ownEpoch()
	leaseEpoch := int64(0)
	if v.Lease.present() {
		leaseEpoch = v.Lease.Epoch
	}
	return v.PeerReports.any(func(r PeerReport) bool {
		switch {
		case !r.claims():
			return false
		case r.Claim.Confirmed && provisional && r.Claim.Epoch >= leaseEpoch:
			return true
		case r.Claim.Epoch != epoch:
			return r.Claim.Epoch > epoch
		default:
			return r.Claim.Confirmed || compareHashes(v.Group, r.Node, v.Self.Node) < 0
		}
	})
}

// successorSeenSince reports whether a peer announced the group after t, or claimed it in a later
// epoch than this director.
func (v *View) successorSeenSince(t time.Time) bool {
	return v.PeerAnnouncedAt.After(t) || v.PeerReports.any(func(r PeerReport) bool {
		return r.claims() && r.Claim.Epoch > v.Own.ClaimedEpoch && r.LastSeen.After(t)
	})
}
