package netstate

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestStages(t *testing.T) {
	const two = `
guard 192.0.2.1
guard TCP 192.0.2.1:80
guard TCP 192.0.2.1:81
address 192.0.2.1 dev dummy-lvs
service TCP 192.0.2.1:80 wrr
service TCP 192.0.2.1:81 wrr
destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 1
destination TCP 192.0.2.1:81 10.0.0.7:81 DR weight 1
`
	const other = `
guard 192.0.2.1
guard TCP 192.0.2.1:80
guard TCP 192.0.2.1:81
address 192.0.2.1 dev dummy-lvs
service TCP 192.0.2.1:80 wrr
service TCP 192.0.2.1:81 wrr
destination TCP 192.0.2.1:80 10.0.0.8:80 DR weight 1
destination TCP 192.0.2.1:81 10.0.0.7:81 DR weight 0
`
	for name, tc := range map[string]struct {
		have, want string
		stages     []string
	}{
		"nothing": {two, two, nil},
		"all": {"", two, []string{
			"add guard 192.0.2.1",
			"add address 192.0.2.1 dev dummy-lvs",
			"add service TCP 192.0.2.1:80, add destination TCP 192.0.2.1:80 10.0.0.7:80, " +
				"add service TCP 192.0.2.1:81, add destination TCP 192.0.2.1:81 10.0.0.7:81",
			"add guard TCP 192.0.2.1:80, add guard TCP 192.0.2.1:81",
		}},
		"additions precede removals": {two, other, []string{
			"add destination TCP 192.0.2.1:80 10.0.0.8:80",
			"set destination TCP 192.0.2.1:81 10.0.0.7:81, del destination TCP 192.0.2.1:80 10.0.0.7:80",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var have, want State
			for text, state := range map[string]*State{tc.have: &have, tc.want: &want} {
				if err := state.UnmarshalText([]byte(text)); err != nil {
					t.Fatal(err)
				}
			}
			if tc.have == tc.want {
				have = want
			}
			var got []string
			for _, stage := range Stages(Diff(have, want)) {
				var ops []string
				for _, op := range stage {
					ops = append(ops, op.String())
				}
				got = append(got, strings.Join(ops, ", "))
			}
			if diff := cmp.Diff(tc.stages, got); diff != "" {
				t.Errorf("stages (-want +got):\n%s", diff)
			}
		})
	}
}
