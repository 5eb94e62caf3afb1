package kerneltest

import (
	"context"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const rangeState = `
guard 192.0.2.1
guard TCP 192.0.2.1:FIRST LAST
guard marked TCP 192.0.2.1:FIRST LAST
guard masqueraded TCP 192.0.2.1:FIRST LAST
guard remote TCP 192.0.2.1:FIRST LAST
guard stateful TCP 192.0.2.1:FIRST LAST
guard refuses TCP 192.0.2.1:FIRST LAST to 10.0.0.0-10.0.0.255
guard marked UDP 192.0.2.1:FIRST LAST for TCP FIRST
guard internal UDP 192.0.2.1:FIRST LAST
guard refuses UDP 192.0.2.1:FIRST LAST to 10.0.0.0-10.0.0.255
address 192.0.2.1 dev dummy-lvs
service marked TCP 192.0.2.1:FIRST wrr persistence 300
destination marked TCP 192.0.2.1:FIRST 10.0.0.7:0 NAT weight 1
guard 2001:db8::1
guard UDP [2001:db8::1]:FIRST LAST
guard marked UDP [2001:db8::1]:FIRST LAST
address 2001:db8::1 dev dummy-lvs
service marked UDP [2001:db8::1]:FIRST wrr
destination marked UDP [2001:db8::1]:FIRST [2001:db8::7]:0 DR weight 1
`

// changesRanges replaces port ranges with ones that overlap them, and with a single port.
func changesRanges(t *testing.T, s *subject) {
	s.prepare(t)
	have := netstate.New()
	for _, ports := range [][2]string{{"100", "through 200"}, {"100", "through 300"}, {"150", "through 250"}, {"150", ""}, {"1", "through 65535"}} {
		want := Parse(t, strings.NewReplacer("FIRST", ports[0], "LAST", ports[1]).Replace(rangeState))
		s.transition(t, have, want)
		s.wantState(t, want)
		if _, err := s.Keys(context.Background()); err != nil {
			t.Fatal(err)
		}
		s.wantState(t, want) // The audit has replaced what the client remembered.
		have = want
	}
	s.transition(t, have, netstate.New())
	s.wantState(t, netstate.New(), have.Keys()...)
}
