package passive

import (
	"maps"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// A new NetworkPolicy can refuse both the probes and some clients of a healthy pod. Only the handshake of an
// admitted client can show that, and an ejected pod gets none. So the ejection of a pod times out, and the pod
// returns on trial. Each trial of a dead pod fails some clients, so the timeout doubles each time.
// The same holds for a host whose firewall may admit only clients on the VIP.

const (
	// firstTimeout and maxTimeout are the limits of that timeout.
	firstTimeout, maxTimeout = 30 * time.Second, 10 * time.Minute
	// minTrial and maxTrial limit how long clients can reach a server before it is ejected again.
	minTrial, maxTrial = 500 * time.Millisecond, 10 * time.Second
	// waitMultiplier multiplies the time without a handshake before a trial to get the time that the trial waits for one.
	waitMultiplier = 4
	// trialRetention is how long after a trial a server that is in service starts over with firstTimeout.
	trialRetention = 10 * time.Minute
)

// trial is the latest return of a server whose ejection had timed out.
type trial struct {
	server ejection.Server
	began  time.Time
	// nextTimeout applies to the server's next ejection.
	nextTimeout time.Duration
}

// trials holds the latest trial of each server.
type trials map[netstate.DestinationKey]trial

// timeout returns how long the ejection of a server lasts if it answers no probe.
func (t trials) timeout(server netstate.DestinationKey) time.Duration {
	return max(firstTimeout, t[server].nextTimeout)
}

func (t trials) begin(server ejection.Server) {
	t[server.Key] = trial{server: server, began: time.Now(), nextTimeout: min(2*t.timeout(server.Key), maxTimeout)}
}

// undecided reports whether a server on trial has not had its chance yet, given the time of another server's latest
// handshake. Refused clients raise a suspicion at once, whereas admitted clients may be rare. The wait is limited,
// because a scheduler such as wlc or mh can send all clients to the server, so that no other server completes a handshake.
func (t trial) undecided(otherCompleted time.Time) bool {
	if !otherCompleted.Before(t.began.Add(minTrial)) {
		return false
	}
	// The time since another server's last handshake estimates how rarely clients connect. A busy port therefore
	// decides within about a second, whereas a quiet one waits longer.
	quiet := max(0, t.began.Sub(otherCompleted))
	return time.Since(t.began) < min(minTrial+waitMultiplier*quiet, maxTrial)
}

// needsTrial reports whether an ejection times out, because only clients can show that the server is healthy.
// A host that has stopped answering for the VIP stays out, unless the others now refuse those probes too.
func (d *Detector) needsTrial(e ejected, service ejection.Service) bool {
	if e.by != d.throughVIP {
		return e.Pod
	}
	otherAnswers := slices.ContainsFunc(service, func(s ejection.Server) bool { return s.Key != e.Key && e.by.mayReach(s) })
	return e.trust != verified || !otherAnswers
}

// forgetTrials drops the trials of servers that are gone or have recovered.
func (d *Detector) forgetTrials() {
	maps.DeleteFunc(d.trials, func(key netstate.DestinationKey, t trial) bool {
		_, service := d.current(t.server)
		_, out := d.Ejected(key.Service.Key)[key]
		hasAnswered := d.atAddress.trust(t.server.Path) != unverified
		recovered := !out && hasAnswered && time.Since(t.began) >= trialRetention
		return service == nil || recovered
	})
}
