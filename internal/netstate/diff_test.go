package netstate

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func parse(t *testing.T, text string) State {
	t.Helper()
	var s State
	if err := s.UnmarshalText([]byte(text)); err != nil {
		t.Fatal(err)
	}
	return s
}

const (
	webGuard = "guard 192.0.2.1\nguard TCP 192.0.2.1:80\n"
	webVIP   = "address 192.0.2.1 dev dummy-lvs src 10.0.0.2\n"
	webTable = "service TCP 192.0.2.1:80 wrr\ndestination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 1\n"
	web      = webGuard + webVIP + webTable

	refused = "guard refuses TCP 192.0.2.1:80 to 0.0.0.0-9.255.255.255\n"

	markedTable = "service marked TCP 192.0.2.1:80 wrr\ndestination marked TCP 192.0.2.1:80 10.0.0.7:80 DR weight 1\n"
	markedWeb   = webGuard + "guard marked TCP 192.0.2.1:80\n" + webVIP + markedTable
)

func TestDiff(t *testing.T) {
	cases := map[string]struct {
		have, want string
		wantOps    []string
	}{
		"nothing to do": {have: web, want: web},
		"a VIP is added: guard, address, service, destination, then the port opens": {
			want: web,
			wantOps: []string{
				"add guard 192.0.2.1",
				"add address 192.0.2.1 dev dummy-lvs",
				"add service TCP 192.0.2.1:80",
				"add destination TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard TCP 192.0.2.1:80",
			},
		},
		"a VIP is removed in reverse order": {
			have: web,
			wantOps: []string{
				"del guard TCP 192.0.2.1:80",
				"del destination TCP 192.0.2.1:80 10.0.0.7:80",
				"del service TCP 192.0.2.1:80",
				"del address 192.0.2.1 dev dummy-lvs",
				"del guard 192.0.2.1",
			},
		},
		"the announcement interface gets the VIP last": {
			want: web + "address 192.0.2.1 dev eth0\n",
			wantOps: []string{
				"add guard 192.0.2.1",
				"add address 192.0.2.1 dev dummy-lvs",
				"add service TCP 192.0.2.1:80",
				"add destination TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard TCP 192.0.2.1:80",
				"add address 192.0.2.1 dev eth0",
			},
		},
		"the announcement interface loses the VIP first": {
			have: web + "address 192.0.2.1 dev eth0\n",
			wantOps: []string{
				"del address 192.0.2.1 dev eth0",
				"del guard TCP 192.0.2.1:80",
				"del destination TCP 192.0.2.1:80 10.0.0.7:80",
				"del service TCP 192.0.2.1:80",
				"del address 192.0.2.1 dev dummy-lvs",
				"del guard 192.0.2.1",
			},
		},
		"draining edits only the destination": {
			have:    web,
			want:    webGuard + webVIP + "service TCP 192.0.2.1:80 wrr\ndestination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 0\n",
			wantOps: []string{"set destination TCP 192.0.2.1:80 10.0.0.7:80"},
		},
		"a scheduler change closes the port meanwhile": {
			have:    web,
			want:    webGuard + webVIP + "service TCP 192.0.2.1:80 mh\ndestination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 1\n",
			wantOps: []string{"del guard TCP 192.0.2.1:80", "set service TCP 192.0.2.1:80", "add guard TCP 192.0.2.1:80"},
		},
		"a replacement server is added before the old one is deleted": {
			have: web,
			want: webGuard + webVIP + "service TCP 192.0.2.1:80 wrr\ndestination TCP 192.0.2.1:80 10.0.0.9:80 DR weight 1\n",
			wantOps: []string{
				"add destination TCP 192.0.2.1:80 10.0.0.9:80",
				"del destination TCP 192.0.2.1:80 10.0.0.7:80",
			},
		},
		"a sorry server is added before the others are quiesced": {
			have: web + "destination TCP 192.0.2.1:80 10.0.0.8:80 DR weight 1\n",
			want: webGuard + webVIP + `service TCP 192.0.2.1:80 wrr
destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 0
destination TCP 192.0.2.1:80 10.0.0.9:80 DR weight 1
`,
			wantOps: []string{
				"add destination TCP 192.0.2.1:80 10.0.0.9:80",
				"set destination TCP 192.0.2.1:80 10.0.0.7:80",
				"del destination TCP 192.0.2.1:80 10.0.0.8:80",
			},
		},
		"a sorry server is quiesced after the others have their weight again": {
			have: webGuard + webVIP + `service TCP 192.0.2.1:80 wrr
destination TCP 192.0.2.1:80 10.0.0.5:80 DR weight 1
destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 0
`,
			want: webGuard + webVIP + `service TCP 192.0.2.1:80 wrr
destination TCP 192.0.2.1:80 10.0.0.5:80 DR weight 0
destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 1
`,
			wantOps: []string{
				"set destination TCP 192.0.2.1:80 10.0.0.7:80",
				"set destination TCP 192.0.2.1:80 10.0.0.5:80",
			},
		},
		"servers are added in order of address, then port": {
			have: web,
			want: web + `destination TCP 192.0.2.1:80 10.0.0.10:80 DR weight 1
destination TCP 192.0.2.1:80 10.0.0.9:80 DR weight 1
destination TCP 192.0.2.1:80 10.0.0.9:8 DR weight 1
`,
			wantOps: []string{
				"add destination TCP 192.0.2.1:80 10.0.0.9:8",
				"add destination TCP 192.0.2.1:80 10.0.0.9:80",
				"add destination TCP 192.0.2.1:80 10.0.0.10:80",
			},
		},
		"a flushed guard opens existing services before it drops other traffic": {
			have:    webVIP + webTable,
			want:    web,
			wantOps: []string{"add guard TCP 192.0.2.1:80", "add guard 192.0.2.1"},
		},
		"an externally deleted service is closed until it is complete": {
			have: webGuard + webVIP + refused,
			want: web + refused,
			wantOps: []string{
				"del guard TCP 192.0.2.1:80",
				"add service TCP 192.0.2.1:80",
				"add destination TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard TCP 192.0.2.1:80",
			},
		},
		"an externally deleted marked service is closed and keeps its mark": {
			have: webGuard + "guard marked TCP 192.0.2.1:80\n" + webVIP,
			want: markedWeb,
			wantOps: []string{
				"del guard TCP 192.0.2.1:80",
				"add service marked TCP 192.0.2.1:80",
				"add destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard TCP 192.0.2.1:80",
			},
		},
		"a disabled guard stops dropping first": {
			have:    web,
			want:    webVIP + webTable,
			wantOps: []string{"del guard 192.0.2.1", "del guard TCP 192.0.2.1:80"},
		},
		"source ranges are added before the service opens": {
			want: web + refused,
			wantOps: []string{
				"add guard refuses TCP 192.0.2.1:80 to 0.0.0.0-9.255.255.255",
				"add guard 192.0.2.1",
				"add address 192.0.2.1 dev dummy-lvs",
				"add service TCP 192.0.2.1:80",
				"add destination TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard TCP 192.0.2.1:80",
			},
		},
		"source ranges are deleted last": {
			have: web + refused,
			wantOps: []string{
				"del guard TCP 192.0.2.1:80",
				"del destination TCP 192.0.2.1:80 10.0.0.7:80",
				"del service TCP 192.0.2.1:80",
				"del address 192.0.2.1 dev dummy-lvs",
				"del guard 192.0.2.1",
				"del guard refuses TCP 192.0.2.1:80 to 0.0.0.0-9.255.255.255",
			},
		},
		"a source range and its replacement are adjacent": {
			have: web + refused,
			want: web + "guard refuses TCP 192.0.2.1:80 to 0.0.0.0-8.255.255.255\n",
			wantOps: []string{
				"del guard refuses TCP 192.0.2.1:80 to 0.0.0.0-9.255.255.255",
				"add guard refuses TCP 192.0.2.1:80 to 0.0.0.0-8.255.255.255",
			},
		},
		"a new marked service is marked before it opens": {
			have: "guard 192.0.2.1\n" + webVIP,
			want: markedWeb,
			wantOps: []string{
				"add service marked TCP 192.0.2.1:80",
				"add destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard marked TCP 192.0.2.1:80",
				"add guard TCP 192.0.2.1:80",
			},
		},
		"a marked service is removed in reverse order": {
			have: markedWeb,
			want: "guard 192.0.2.1\n" + webVIP,
			wantOps: []string{
				"del guard TCP 192.0.2.1:80",
				"del guard marked TCP 192.0.2.1:80",
				"del destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"del service marked TCP 192.0.2.1:80",
			},
		},
		"a service becomes marked: the new one is complete before the old one is deleted": {
			have: web,
			want: markedWeb,
			wantOps: []string{
				"add service marked TCP 192.0.2.1:80",
				"add destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard marked TCP 192.0.2.1:80",
				"del destination TCP 192.0.2.1:80 10.0.0.7:80",
				"del service TCP 192.0.2.1:80",
			},
		},
		"a service becomes unmarked: the new one is complete before the old one is deleted": {
			have: markedWeb,
			want: web,
			wantOps: []string{
				"add service TCP 192.0.2.1:80",
				"add destination TCP 192.0.2.1:80 10.0.0.7:80",
				"del guard marked TCP 192.0.2.1:80",
				"del destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"del service marked TCP 192.0.2.1:80",
			},
		},
		"an extra port opens after its service is complete": {
			have: "guard 192.0.2.1\n" + webVIP,
			want: markedWeb + "guard marked UDP 192.0.2.1:53 for TCP 80\n",
			wantOps: []string{
				"add service marked TCP 192.0.2.1:80",
				"add destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"add guard marked TCP 192.0.2.1:80",
				"add guard TCP 192.0.2.1:80",
				"add guard marked UDP 192.0.2.1:53 for TCP 80",
			},
		},
		"a flushed guard marks before it opens": {
			have:    webVIP + markedTable,
			want:    markedWeb,
			wantOps: []string{"add guard marked TCP 192.0.2.1:80", "add guard TCP 192.0.2.1:80", "add guard 192.0.2.1"},
		},
		"keys are processed in order": {
			want: "guard 192.0.2.2\nguard 192.0.2.1\naddress 192.0.2.1 dev dummy-lvs\naddress 192.0.2.2 dev dummy-lvs\n",
			wantOps: []string{
				"add guard 192.0.2.1", "add address 192.0.2.1 dev dummy-lvs",
				"add guard 192.0.2.2", "add address 192.0.2.2 dev dummy-lvs",
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, op := range Diff(parse(t, tc.have), parse(t, tc.want)) {
				got = append(got, op.String())
			}
			if diff := cmp.Diff(tc.wantOps, got); diff != "" {
				t.Errorf("Diff() (-want +got):\n%s", diff)
			}
		})
	}
}
