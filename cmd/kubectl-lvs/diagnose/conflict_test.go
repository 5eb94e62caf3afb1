package diagnose

import "testing"

func TestSecondInterface(t *testing.T) {
	secondMACAnswers := func(s *site) { s.probes["b"].Responders = append(s.probes["b"].Responders, "mac-2") }
	foreignHostAnswers := func(s *site) { s.probes["b"].Responders = append(s.probes["b"].Responders, "mac-3") }
	directorOwnsSecondMAC := func(s *site) { s.probes["a"].Interfaces = map[string][]string{"mac-2": {"eth1.5"}} }
	wantResults(t, []siteCase{
		{
			name:       "a director's second interface that answers ARP causes a note",
			changes:    []change{secondMACAnswers, directorOwnsSecondMAC},
			wantStatus: OK,
			wantText:   "run on a: sysctl -w net/ipv4/conf/eth1.5/arp_ignore=1",
		},
		{
			name:      "a director's second interface that answers NDP is a conflict",
			changes:   []change{overIPv6, secondMACAnswers, directorOwnsSecondMAC},
			wantCause: "AddressConflict",
			wantText:  "flush dev eth1.5 to",
		},
		{
			name:      "a director that reports no interfaces may own the second MAC address",
			changes:   []change{secondMACAnswers},
			wantCause: "AddressConflict",
			wantText:  "arp_ignore",
		},
		{
			name:      "a foreign host is reported before the second interface",
			changes:   []change{secondMACAnswers, directorOwnsSecondMAC, foreignHostAnswers},
			wantCause: "AddressConflict",
			wantText:  "mac-3",
		},
	})
}
