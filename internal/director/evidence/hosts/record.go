package hosts

import (
	"time"
)

const (
	// maxUnanswered is the number of consecutive unanswered probes that count as silence.
	maxUnanswered = 3
	// maxExcused limits the probes whose replies a full socket may have dropped, so that a flood cannot hide a dead host.
	// With half of all replies dropped, a live host misses that many and maxUnanswered more once in 8 million rounds.
	maxExcused = 20
	// toleratedMisses leave an agent a second to restore flushed rules. Removing the node would end its open connections.
	toleratedMisses = 2
	// idleTimeout exceeds the longest interval between two checks or queries of a host that is still in use.
	idleTimeout = 10 * time.Second
)

// series is the history of one kind of probe.
type series struct {
	answered bool
	// unanswered counts the probes since the last reply, except for the excused ones.
	unanswered, excused int
}

func (s *series) add(replied bool) {
	if replied {
		*s = series{answered: true}
	} else {
		s.unanswered++
	}
}

// excuse does not count the last probe, if that is unanswered. concluded is the series' result before that probe. A
// failure stands, because only a reply can show that a host has returned.
func (s *series) excuse(concluded Signal) {
	hasFailed := concluded == Stopped || concluded == NeverAnswered
	if s.unanswered > 0 && s.excused < maxExcused && !hasFailed {
		s.unanswered--
		s.excused++
	}
}

func (s *series) signal() Signal {
	silent := s.unanswered >= maxUnanswered
	switch {
	case silent && s.answered:
		return Stopped
	case silent:
		return NeverAnswered
	case s.answered:
		return Answers
	default:
		return Untested
	}
}

// Delivery is the result of one probe of a node's rules.
type Delivery int

// The results. A firewall may cause Unanswered, and so does the rate limit of ICMP errors.
const (
	Unanswered Delivery = iota
	RulesPresent
	RulesMissing
)

// rulesHistory turns probes into Rules.
type rulesHistory struct {
	state Rules
	// shown means that a probe has ever found the rules.
	shown bool
	// passedAt is when the node last passed a probe. It is zero if the node may have rebooted since.
	passedAt time.Time
	// misses counts the probes since the first that found no rules.
	misses int
}

func (h *rulesHistory) add(result Delivery, now time.Time) {
	switch {
	case result == RulesPresent:
		*h = rulesHistory{shown: true, passedAt: now}
	case result == RulesMissing, h.misses > 0:
		h.misses++
		if h.passedAt.IsZero() || h.misses > toleratedMisses {
			h.state = Lacking
		}
	case h.state == InPlace:
		h.passedAt = now // Silence says nothing about the rules.
	}
}

// outdate records that the node may be rebooting.
func (h *rulesHistory) outdate() {
	h.passedAt = time.Time{}
	if h.shown && h.state == InPlace {
		h.state = Unproven
	}
}

// record holds the results of all probes of one host. The Table's mutex guards it.
type record struct {
	link      monitored
	witnesses witnesses
	tcp       series
	tcpAt     time.Time
	rules     rulesHistory
	// usedAt is the time of the last check or query.
	usedAt time.Time
}

func (r *record) evidence(now time.Time) Evidence {
	e := Evidence{
		Routed:       r.link.routed,
		NoRoute:      r.link.result.noRoute,
		ARP:          r.link.result.arp,
		Echo:         r.link.result.echo,
		Rules:        r.rules.state,
		AnswersPeer:  r.witnesses.answersPeer,
		LeaseRenewed: now.Sub(r.witnesses.renewalSeenAt) < renewalTTL,
	}
	if now.Sub(r.tcpAt) < idleTimeout {
		e.TCP = r.tcp.signal()
	}
	return e
}

func (r *record) assess(now time.Time) Assessment { return Assess(r.evidence(now)) }

func (r *record) addTCP(replied bool, now time.Time) {
	r.tcp.add(replied)
	r.tcpAt = now
}
