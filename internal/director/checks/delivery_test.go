package checks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestNodeIsUsedOnlyWhileItCanDeliver(t *testing.T) {
	results := map[rune]Delivery{'+': RulesPresent, '-': RulesMissing, '?': Unanswered}
	// In probes, an x means that the node does not answer ARP. In want, a 1 means that it is used.
	for name, tc := range map[string]struct{ probes, want string }{
		"reboot":                             {"+x-??-+", "1x00001"},
		"reboot without ICMP errors":         {"+x??+", "1x001"},
		"reboot before the director's start": {"-?+", "001"},
		"quickly repaired flush":             {"+--+", "1111"},
		"flush without an agent":             {"+--??", "11100"},
		"firewall":                           {"?x?", "1x1"},
		"new firewall rule":                  {"+????", "11111"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes nodeStates
			var node health.Target
			got := ""
			for _, probe := range tc.probes {
				switch {
				case probe == 'x':
					nodes.lost(node)
					got += "x"
				case nodes.verify(node, func() Delivery { return results[probe] }) == nil:
					got += "1"
				default:
					got += "0"
				}
				time.Sleep(confirmationInterval)
			}
			if got != tc.want {
				t.Errorf("%s: %s gives %s, want %s", name, tc.probes, got, tc.want)
			}
		})
	}
}
