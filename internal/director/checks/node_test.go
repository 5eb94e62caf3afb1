package checks

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
)

// scripted is a link on which every host has the same presence.
type scripted struct {
	hosts
	presence neighbor.Presence
}

func (s *scripted) Presence(netip.Addr) neighbor.Presence { return s.presence }

func TestOnlyAHostItselfProvesThatItLives(t *testing.T) {
	presences := map[byte]neighbor.Presence{'A': neighbor.Alive, 'R': neighbor.Resolved, 'U': neighbor.Unresponsive, 'X': neighbor.Absent}
	results := map[byte]Delivery{'+': RulesPresent, '-': RulesMissing, '?': Unanswered}
	node := health.Target{Server: netip.MustParseAddrPort("240.0.2.1:9")}
	host := health.Target{Port: 80}
	// An attempt is a presence and the result of a TCP probe. In want, u is an unconfirmed failure.
	for name, tc := range map[string]struct {
		target         health.Target
		attempts, want string
	}{
		"a node reboots behind ARP suppression": {node, "A+ U? U? A? A- A+", "1uuu01"},
		"the same without echo replies":         {node, "R+ R? R? R? R+", "111u1"},
		"a node has never answered":             {node, "R? R? R? R?", "1111"},
		"a node blocks echo requests":           {node, "A+ U+ U? U+ U? U? U?", "111111u"},
		"a node blocks delivery probes":         {node, "A+ A? A? A? A?", "11111"},
		"a node is absent":                      {node, "A+ X?", "10"},
		"an agent of an earlier version":        {health.Target{}, "A? U? A?", "1u1"},
		"a host dies":                           {host, "A+ U? X? A?", "1uu1"},
		"a host blocks echo requests":           {host, "A+ U+ U? U? U?", "11111"},
	} {
		var result Delivery
		network := &scripted{}
		link := &Link{
			Network:  network,
			Origin:   func() (reachability.Prober, bool) { return reachability.Prober{}, true },
			Delivers: func(netip.AddrPort, bool) Delivery { return result },
		}
		check := nodeCheck{&Checks{}, func(netip.AddrPort) bool { return result != Unanswered }}
		check.Use(func(netip.Addr) *Link { return link })
		got := ""
		for attempt := range strings.FieldsSeq(tc.attempts) {
			network.presence = presences[attempt[0]]
			result = results[attempt[1]]
			_, err := check.Check(t.Context(), tc.target)
			switch _, unconfirmed := errors.AsType[health.UnconfirmedError](err); {
			case unconfirmed:
				got += "u"
			case err != nil:
				got += "0"
			default:
				got += "1"
			}
		}
		if got != tc.want {
			t.Errorf("%s: %s gives %s, want %s", name, tc.attempts, got, tc.want)
		}
	}
}
