package election

import (
	"cmp"
	"time"
)

// Decide returns whether to announce the group and what to write to its Lease.
func Decide(v View) Decision {
	d := v.withProvisional(v.decideByLease())
	waitUntil := v.probeDeadline()
	awaitsProbe := v.Now.Before(waitUntil)
	if awaitsProbe {
		d.NextAt = earlier(cmp.Or(d.NextAt, waitUntil), waitUntil)
	}
	// A write needs the current resourceVersion, so an unread or outdated Lease must be read first. The announcement
	// does not wait for that. probeDeadline explains the third case.
	if v.Lease.Stale || !v.Lease.Known || awaitsProbe {
		d.Write = None
		d.Successor = ""
		d.HandoverReason = ""
	}
	d.ClearRequest = d.Write == Renew && v.policy().requestObsolete()
	d.RoutersLost = d.Write == Renew && v.lostRouters()
	d.Epoch, d.At = v.epoch(d), v.Now
	d.Probe, d.Isolated = v.probeTarget(d), v.Network.isolated(v.Now)
	d.Damped = v.Own.Damping.active(v.Now)
	if v.Self.Candidate && !v.Own.Announcing && v.Lease.namesOther(v.Self.Node) {
		d.ProbeProcess = v.Own.Damping.probeTarget(v.Now, v.Lease, v.PeerReports, v.LeaseDuration)
	}
	if v.Lease.present() {
		d.Holder = v.Lease.Holder
	}
	return d
}

// probeDeadline returns until when the holder postpones all writes to wait for a new probe of the network, or zero.
//
// A holder that reaches no other host hands over as soon as it can write the Lease. But if a switch has failed for all
// hosts, its return ends the isolation and the API server outage together. The API server may then answer before the
// next probe has shown that the network is back, and a healthy director would give up its VIPs.
//
// The holder does not renew during the wait either. If it really is isolated, a standby may have taken over
// provisionally, and would stop announcing when it saw the renewal. The release would also have to wait for the
// renewal's response, because only one write is in flight at a time.
func (v *View) probeDeadline() time.Time {
	probedSince := v.Network.Probe.Start.After(v.Contact.RecoveredAt)
	isolatedHolder := v.Lease.heldBy(v.Self) && !v.Self.Terminating && v.Network.isolated(v.Now)
	// If the API server has already answered during this isolation, the two faults are unrelated. Without this check, a
	// slow API server would cause another wait after each request that times out.
	answeredWhileIsolated := v.Contact.outageSince.After(v.Network.Silence.IsolatedSince)
	if !isolatedHolder || probedSince || answeredWhileIsolated {
		return time.Time{}
	}
	return v.Contact.RecoveredAt.Add(probeTTL)
}

func (v *View) decideByLease() Decision {
	switch {
	case !v.Lease.Known:
		return v.decideUnread()
	case !v.Lease.Exists:
		return v.decideAbsent()
	case v.Lease.Holder == "":
		return v.decideVacant()
	case v.Lease.Holder != v.Self.Node:
		return v.decideStandby()
	case !v.rebootWait().IsZero():
		return v.decideRebooted()
	case v.Lease.Instance != v.Self.Instance:
		return v.decideRestarted()
	default:
		return v.decideHolder()
	}
}

// decideUnread handles a process that has not read the Lease yet. If the API server is
// unreachable, it announces what its checkpoint lists as active.
func (v *View) decideUnread() Decision {
	switch wait := v.PeerReports.startupWait(v.Now, v.Own.Stalls.StartedAt); {
	case v.Self.Terminating:
		return Decision{Reason: Leaving}
	case v.Own.Restored && (v.superseded() || v.outclaimed()):
		return Decision{Reason: Superseded}
	// A peer may have taken over while no process ran here, so its claim gets time to arrive.
	case !v.Own.Announcing && !wait.IsZero():
		return Decision{Reason: NotRead, NextAt: wait}
	// The checkpoint may be outdated. It counts only once a request has failed and the Lease cannot be consulted.
	case v.Own.Restored && v.apiFailing():
		return Decision{Announce: true, Reason: HoldingUnconfirmed, NextAt: v.Contact.failingUntil(v.LeaseDuration)}
	default:
		return Decision{Reason: NotRead}
	}
}

// decideAbsent handles a Lease that was deleted or never existed. Its last holder recreates it at
// once. Other candidates wait one lease duration, and then try in order of rank.
func (v *View) decideAbsent() Decision {
	switch {
	case v.Self.Terminating:
		return Decision{Reason: Leaving}
	case v.outclaimed():
		return Decision{Reason: Absent}
	case v.stillActive():
		return Decision{Announce: true, Write: Create, Reason: Reclaiming}
	case v.Own.Restored:
		return Decision{Announce: v.apiFailing() && !v.superseded(), Write: Create, Reason: Reclaiming}
	case !v.Self.Candidate:
		return Decision{Reason: Absent}
	}
	// The holder of a deleted Lease keeps announcing. If another director created the Lease first, the VIPs would move
	// although nothing has failed.
	if at := v.Lease.AbsentSince.Add(v.LeaseDuration + v.takeoverDelay()); v.Now.Before(at) {
		return Decision{Reason: Absent, NextAt: at}
	}
	return Decision{Reason: Absent, Write: Create}
}

// decideVacant handles a Lease without a holder. Candidates try in order of rank, and the winner
// announces once its write has succeeded.
func (v *View) decideVacant() Decision {
	switch {
	case v.handingOver():
		return v.decideReleased()
	case v.Self.Terminating:
		return Decision{Reason: Leaving}
	case v.stillActive() && !v.outclaimed():
		// This director still announces and is not handing over, as when a user has cleared the Lease. It goes ahead of
		// its rank, which keeps the VIPs where they are.
		return Decision{Announce: true, Write: Acquire, Reason: Reclaiming}
	case !v.Self.Candidate || v.PeerReports.claimAbove(v.Lease.Epoch):
		return Decision{Reason: Vacant}
	}
	if at := v.Lease.ChangedAt.Add(v.takeoverDelay()); v.Now.Before(at) {
		return Decision{Reason: Vacant, NextAt: at}
	}
	if v.Lease.Successor == v.Self.Node {
		return Decision{Reason: Handover, Write: Acquire}
	}
	return Decision{Reason: Vacant, Write: Acquire}
}

// decideStandby handles another node's Lease. A candidate takes it when it expires or its holder
// is dead, and may request it before.
func (v *View) decideStandby() Decision {
	switch {
	case v.handingOver():
		return v.decideTaken()
	case v.Own.Announcing && v.Own.Handover.started():
		// The process has stalled during a handover. The successor has the Lease by now, so the overlap is over.
		return Decision{Reason: v.Own.Handover.Reason}
	case v.Self.Terminating:
		return Decision{Reason: Leaving}
	case !v.Self.Candidate, v.PeerReports.claimAbove(v.Lease.Epoch):
		return Decision{Reason: HeldByOther}
	case v.Contact.unreachable():
		// A director that cannot reach the API server misses the renewals too. The Lease may look expired to it
		// although the holder is healthy, so only withProvisional can take over.
		return Decision{Reason: HeldByOther}
	}
	delay := v.takeoverDelay()
	ifDead, ifExpired := v.ranking().headStarts(v.Lease)
	d := Decision{Reason: HeldByOther, NextAt: v.holderExpiry().Add(delay + ifExpired + v.dampingDelay())}
	if !v.Now.Before(d.NextAt) {
		return Decision{Write: Acquire, Reason: Expired}
	}
	// The Lease is still valid, but a dead node forwards nothing. Waiting for the expiry would only prolong the outage.
	if at := v.detector().earlyTakeoverAt(v.overloaded()); !at.IsZero() {
		at = at.Add(delay + ifDead)
		if !v.Now.Before(at) {
			return Decision{Write: Acquire, Reason: HolderDead}
		}
		d.NextAt = earlier(d.NextAt, at)
	}
	if v.holderIsCutOff() {
		// The holder still renews, but from the side of a partition that has no router. All standbys learn that from
		// the same renewal and write at once, and the API server accepts only the first write.
		return Decision{Write: Acquire, Reason: HolderCutOff}
	}
	if at, ok := v.policy().requestAt(v.Own.CandidateSince, v.Own.Damping.Until); ok && v.Now.Before(at) {
		d.NextAt = earlier(d.NextAt, at)
	} else if ok {
		d.Write = Request
	}
	return d
}

// overloaded reports whether this process has lost Leases before and has just stalled again. The holder's node may then
// be short of CPU too, as virtual machines on one host are, and only look dead.
func (v *View) overloaded() bool { return v.Own.Damping.active(v.Now) && v.Own.Stalls.Recent(v.Now) }

// decideRestarted handles a Lease that names an earlier pod on this node. The director takes it
// at once, candidate or not, and announces without waiting if the API server is unreachable.
func (v *View) decideRestarted() Decision {
	switch wait := v.PeerReports.startupWait(v.Now, v.Own.Stalls.StartedAt); {
	case v.Self.Terminating:
		return Decision{Reason: Leaving}
	case v.outclaimed():
		return Decision{Reason: Superseded}
	case !v.Own.Announcing && !wait.IsZero():
		return Decision{Reason: Restarted, NextAt: wait}
	case v.superseded():
		// A peer has announced while requests were failing, probably as a provisional successor. This director tries to
		// get the Lease, but must not announce beside that peer without it.
		return Decision{Write: Acquire, Reason: Superseded}
	case v.stillActive() || v.apiFailing():
		return Decision{Announce: true, Write: Acquire, Reason: HoldingUnconfirmed}
	default:
		return Decision{Write: Acquire, Reason: Restarted}
	}
}

// decideHolder handles this process's own Lease. The holder keeps it unless handoverPolicy names a
// successor. A terminating holder without a successor stops announcing and then releases.
func (v *View) decideHolder() Decision {
	successor, reason := v.policy().successor()
	if v.Self.Terminating && successor == "" {
		// A vacant Lease lets the next candidate take over at once, whereas an abandoned one must expire first.
		return Decision{Reason: Leaving, Write: Release}
	}
	if sent := v.Own.Handover.PendingAt; !sent.IsZero() && v.successorSeenSince(sent) {
		// The release is still unanswered, but the successor already announces, so it has succeeded. The cause of the
		// handover may have ended meanwhile, in which case the recorded reason is reported.
		return Decision{Reason: cmp.Or(reason, v.Own.Handover.Reason)}
	}
	d := v.decideRenewal()
	if successor != "" && (d.Announce || v.Self.Terminating) {
		d.Write = Release
		d.Successor = successor
		d.HandoverReason = reason
	}
	if v.Self.Terminating && !d.Announce {
		d.Reason = reason
	}
	if at := v.Own.Moves.impairedHandoverAt(v.Self); v.Now.Before(at) && !d.NextAt.IsZero() {
		d.NextAt = earlier(d.NextAt, at)
	}
	return d
}

// decideRenewal handles a holder that keeps the Lease.
func (v *View) decideRenewal() Decision {
	expiry := v.Own.Renewal.expiry(v.LeaseDuration)
	// A confirmed claim to a later epoch shows that the Lease has moved, even if the watch has not delivered that yet.
	// A provisional claim counts only when this director's own Lease has expired, or it is leaving anyway.
	if v.PeerReports.confirmedClaimAbove(v.Lease.Epoch) || (v.Self.Terminating || !v.Now.Before(expiry)) && v.outclaimed() {
		return Decision{Reason: Superseded}
	}
	d := Decision{NextAt: v.Own.Renewal.dueAt(v.Now, v.LeaseDuration)}
	if !v.Now.Before(d.NextAt) {
		d.Write, d.NextAt = Renew, expiry
	}
	switch {
	case v.Now.Before(expiry):
		d.Announce = true
		d.Confirmed = true
		d.Reason = Holding
	case v.superseded():
		d.Reason, d.NextAt = Superseded, time.Time{}
	// The Lease has expired because the API server is unavailable, probably for the standbys too. Stopping would take
	// the VIPs down, so the holder announces until it sees another director do so.
	case v.apiFailing():
		d.Announce = true
		d.Reason = HoldingUnconfirmed
		d.NextAt = v.Contact.failingUntil(v.LeaseDuration)
	default:
		// The Lease has expired although no request failed, so this process was not running. A standby may have taken
		// over meanwhile, and the director stays inactive until it has the result of a request.
		d.Reason, d.NextAt = Stalled, time.Time{}
	}
	return d
}

// epoch returns the value of Decision.Epoch.
func (v *View) epoch(d Decision) int64 {
	highest := max(v.Lease.Epoch, v.Own.Epoch)
	if d.Write == Acquire || d.Write == Create || d.Reason == Provisional && v.Own.Provisional.Epoch == 0 {
		// Provisional claims start epochs that the Lease never records. The later epoch wins a conflict, so a new one
		// must exceed those too.
		return max(highest, v.Own.PeerEpoch) + 1
	}
	return highest
}

func (v *View) apiFailing() bool { return v.Contact.failing(v.Now, v.LeaseDuration) }

// superseded reports whether requests are failing and a peer announced after this director's
// Lease expired. Earlier announcements date from before this director became active.
func (v *View) superseded() bool {
	return v.apiFailing() && v.PeerAnnouncedAt.After(v.Own.Renewal.expiry(v.LeaseDuration))
}

// stillActive reports whether the director announces and has kept running: a request was answered
// or failed within the last lease duration.
func (v *View) stillActive() bool {
	return v.Own.Announcing && (v.Contact.answeredWithin(v.Now, v.LeaseDuration) || v.apiFailing())
}

// holderExpiry returns when this director treats another director's Lease as expired.
func (v *View) holderExpiry() time.Time {
	duration := v.Lease.durationOr(v.LeaseDuration)
	// After an API server outage the Lease is overdue, because the holder could not renew it. The first standby to
	// write would displace a healthy director, so the holder gets time for one attempt.
	grace := duration / 2
	if r := v.PeerReports.find(v.Lease.Holder); r.visiblyClaims() && r.Claim.Epoch == v.Lease.Epoch {
		// Gossip shows that the holder still announces, so a longer wait costs the clients nothing.
		grace = duration
		if v.Self.Cold && !r.Cold {
			// This director does not know the holder's connections yet, and would reset them. It waits for connection
			// sync first.
			duration += v.Preemption.Delay
		}
	}
	return later(v.Lease.ChangedAt.Add(duration), v.Contact.RecoveredAt.Add(grace))
}

// takeoverDelay returns how long this director leaves a free Lease to others.
func (v *View) takeoverDelay() time.Duration {
	if v.Network.isolated(v.Now) {
		// A director that reaches no other host probably reaches no client either, so all others go first. It does take
		// the Lease in the end, because it may be the only one alive.
		return v.LeaseDuration + v.ranking().delay(v.Lease)
	}
	if v.Lease.Holder == "" && v.Lease.Successor == v.Self.Node {
		return 0
	}
	return v.ranking().delay(v.Lease)
}

func (v *View) dampingDelay() time.Duration {
	if !v.Lease.namesOther(v.Self.Node) {
		return 0
	}
	return v.Own.Damping.delay(v.Now, v.Lease, v.PeerReports)
}
