package hosts

import (
	"testing"
)

func TestAssess(t *testing.T) {
	usable := func(r Reach) Assessment { return Assessment{Reach: r, Alive: true, Delivers: true} }
	onlyAlive := func(r Reach) Assessment { return Assessment{Reach: r, Alive: true} }
	unusable := func(r Reach) Assessment { return Assessment{Reach: r} }
	for _, tc := range []struct {
		situation string
		evidence  Evidence
		want      Assessment
	}{
		{"the host is new", Evidence{}, unusable(Unknown)},
		{"it is healthy", Evidence{ARP: Answers, Echo: Answers}, usable(Reached)},
		{"it has never existed", Evidence{ARP: NeverAnswered}, unusable(Unreachable)},
		{"it is dead", Evidence{ARP: Stopped, Echo: Stopped}, unusable(Unreachable)},
		{"it is dead, and a switch answers ARP", Evidence{ARP: Answers, Echo: Stopped}, unusable(Silent)},
		{"the same for a host that blocks ICMP", Evidence{ARP: Answers, Echo: NeverAnswered, TCP: Stopped}, unusable(Silent)},
		{"only this director's cable is broken", Evidence{ARP: Stopped, AnswersPeer: true}, unusable(Unreachable)},

		{"it has always had a firewall", Evidence{ARP: Answers, Echo: NeverAnswered, TCP: NeverAnswered}, usable(Resolved)},
		{"it limits the rate of ICMP", Evidence{ARP: Answers, Echo: Stopped, TCP: Answers}, usable(Reached)},
		{"it now blocks TCP probes", Evidence{ARP: Answers, Echo: Answers, TCP: Stopped}, usable(Reached)},
		{"it now blocks this director", Evidence{ARP: Answers, Echo: Stopped, Rules: Unproven, AnswersPeer: true}, usable(Silent)},
		{"it now blocks all directors", Evidence{ARP: Answers, Echo: Stopped, Rules: Unproven, LeaseRenewed: true}, usable(Silent)},

		{"it has rebooted", Evidence{ARP: Answers, Echo: Answers, Rules: Lacking}, onlyAlive(Reached)},
		{"the same, and it drops TCP probes", Evidence{ARP: Answers, Echo: Answers, Rules: Unproven, LeaseRenewed: true}, onlyAlive(Reached)},
		{"it lacked rules when it fell silent", Evidence{ARP: Answers, Echo: Stopped, Rules: Lacking, LeaseRenewed: true}, onlyAlive(Silent)},

		{"a routed host answers", Evidence{Routed: true, TCP: Answers}, usable(Reached)},
		{"it has always had a firewall", Evidence{Routed: true, Echo: NeverAnswered}, unusable(Unknown)},
		{"it has just died", Evidence{Routed: true, Echo: Answers, TCP: Stopped}, unusable(Silent)},
		{"the path to it is broken", Evidence{Routed: true, Echo: Stopped, AnswersPeer: true}, onlyAlive(Silent)},
		{"its route is gone", Evidence{Routed: true, NoRoute: true, Echo: Answers}, unusable(Unreachable)},
	} {
		if got := Assess(tc.evidence); got != tc.want {
			t.Errorf("%s: Assess(%+v) = %+v, want %+v", tc.situation, tc.evidence, got, tc.want)
		}
	}
}

func TestInvariantsOfAllEvidence(t *testing.T) {
	const combinations = 2 * 2 * 4 * 4 * 4 * 3 * 2 * 2
	for n := range combinations {
		oneOf := func(values int) int {
			digit := n % values
			n /= values
			return digit
		}
		own := Evidence{
			Routed: oneOf(2) == 1, NoRoute: oneOf(2) == 1,
			ARP: Signal(oneOf(4)), Echo: Signal(oneOf(4)), TCP: Signal(oneOf(4)), Rules: Rules(oneOf(3)),
		}
		e := own
		e.AnswersPeer = oneOf(2) == 1
		e.LeaseRenewed = oneOf(2) == 1
		switch a, alone := Assess(e), Assess(own); {
		case a.Delivers && !a.Alive, a.Delivers && e.NoRoute, a.Delivers && e.Rules == Lacking:
			t.Errorf("a host with %+v gets connections", e)
		case a.Reach != alone.Reach, a != alone && a.Reach != Silent:
			t.Errorf("with %+v, others overrule this director's own probes", e)
		}
	}
}
