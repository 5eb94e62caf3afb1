package netstate

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var errRefused = errors.New("refused")

const (
	altTable = "service TCP 192.0.2.1:8080 twos\ndestination TCP 192.0.2.1:8080 10.0.0.7:8080 DR weight 1\n"
	alt      = "guard TCP 192.0.2.1:8080\n" + altTable
	answered = "address 192.0.2.1 dev eth0\n"
)

func TestProgressSkipsOnlyDependentOperations(t *testing.T) {
	replaced := strings.ReplaceAll(web, "10.0.0.7", "10.0.0.9")
	for name, tc := range map[string]struct {
		have, want string
		// fails are the operations that the kernel rejects.
		fails []string
		// wantDone are the operations that it applies.
		wantDone []string
		// wantRefused are the services that report an error.
		wantRefused []string
		wantUsable  bool
	}{
		"a service cannot be added: the VIP is set up with the other one": {
			want: web + alt + answered, fails: []string{"add service TCP 192.0.2.1:8080"},
			wantDone: []string{
				"add guard 192.0.2.1", "add address 192.0.2.1 dev dummy-lvs",
				"add service TCP 192.0.2.1:80", "add destination TCP 192.0.2.1:80 10.0.0.7:80", "add guard TCP 192.0.2.1:80",
				"add address 192.0.2.1 dev eth0",
			},
			wantRefused: []string{"service TCP 192.0.2.1:8080"}, wantUsable: true,
		},
		"the only service cannot be added: the VIP is not announced": {
			want: webGuard + webVIP + answered + webTable, fails: []string{"add service TCP 192.0.2.1:80"},
			wantDone:    []string{"add guard 192.0.2.1", "add address 192.0.2.1 dev dummy-lvs"},
			wantRefused: []string{"service TCP 192.0.2.1:80"},
		},
		"a service cannot be edited: its destinations are updated": {
			have: web, want: strings.ReplaceAll(replaced, "wrr", "twos"), fails: []string{"set service TCP 192.0.2.1:80"},
			wantDone: []string{
				"del guard TCP 192.0.2.1:80", "add destination TCP 192.0.2.1:80 10.0.0.9:80",
				"add guard TCP 192.0.2.1:80", "del destination TCP 192.0.2.1:80 10.0.0.7:80",
			},
			wantRefused: []string{"service TCP 192.0.2.1:80"}, wantUsable: true,
		},
		"a server cannot be added: the one that it replaces stays": {
			have: web, want: replaced, fails: []string{"add destination TCP 192.0.2.1:80 10.0.0.9:80"},
			wantRefused: []string{"service TCP 192.0.2.1:80"},
		},
		"a marked service cannot be added: the unmarked one stays": {
			have: web, want: markedWeb, fails: []string{"add service marked TCP 192.0.2.1:80"},
			wantRefused: []string{"service TCP 192.0.2.1:80"},
		},
		"marking fails: the unmarked service stays": {
			have: web + alt, want: markedWeb, fails: []string{"add guard marked TCP 192.0.2.1:80"},
			wantDone: []string{
				"del guard TCP 192.0.2.1:8080", "add service marked TCP 192.0.2.1:80",
				"add destination marked TCP 192.0.2.1:80 10.0.0.7:80",
				"del destination TCP 192.0.2.1:8080 10.0.0.7:8080", "del service TCP 192.0.2.1:8080",
			},
			wantRefused: []string{"service TCP 192.0.2.1:80"},
		},
		"the guard cannot be closed: the service stays, and so do the VIP and its guard": {
			have: web + alt, fails: []string{"del guard TCP 192.0.2.1:8080"},
			wantDone: []string{
				"del guard TCP 192.0.2.1:80", "del destination TCP 192.0.2.1:80 10.0.0.7:80", "del service TCP 192.0.2.1:80",
			},
			wantRefused: []string{"service TCP 192.0.2.1:8080"},
		},
		"a flushed guard cannot open a service: it drops nothing": {
			have: webVIP + webTable + altTable, want: web + alt, fails: []string{"add guard TCP 192.0.2.1:80"},
		},
		"the VIP cannot be added: no service is added": {
			want: web, fails: []string{"add address 192.0.2.1 dev dummy-lvs"}, wantDone: []string{"add guard 192.0.2.1"},
		},
		"the guard cannot be added: the VIP is not added": {want: web, fails: []string{"add guard 192.0.2.1"}},
	} {
		t.Run(name, func(t *testing.T) {
			have, want := parse(t, tc.have), parse(t, tc.want)
			progress := Progress{State: have.Clone()}
			var done []string
			for _, op := range Diff(have, want) {
				switch {
				case !progress.Allows(op):
				case slices.Contains(tc.fails, op.String()):
					progress.Failed(op, errRefused)
				default:
					progress.Done(op)
					done = append(done, op.String())
				}
			}
			if diff := cmp.Diff(tc.wantDone, done); diff != "" {
				t.Errorf("done (-want +got):\n%s", diff)
			}
			var refused []string
			for service := range progress.Refused() {
				refused = append(refused, service.String())
			}
			if diff := cmp.Diff(tc.wantRefused, refused); diff != "" {
				t.Errorf("refused (-want +got):\n%s", diff)
			}
			if progress.Usable() != tc.wantUsable || !errors.Is(progress.Err(), errRefused) {
				t.Errorf("usable: %t, want %t; error: %v", progress.Usable(), tc.wantUsable, progress.Err())
			}
		})
	}
}

func TestNothingIsAllowedAfterAHalt(t *testing.T) {
	progress := Progress{State: New()}
	ops := Diff(New(), parse(t, web+alt))
	progress.Failed(ops[2], errRefused)
	progress.Halt()
	if slices.ContainsFunc(ops, progress.Allows) || progress.Usable() || len(progress.Refused()) > 0 {
		t.Errorf("the key was not halted, or reports the services %v", progress.Refused())
	}
}

// without returns a copy of s without one service.
func without(s State, service ServiceKey) State {
	s = s.Clone()
	maps.DeleteFunc(s.Guard, func(k GuardKey, _ Present) bool { return k.isService() && k.service().Unmarked() == service })
	maps.DeleteFunc(s.Services, func(k ServiceKey, _ Service) bool { return k.Unmarked() == service })
	maps.DeleteFunc(s.Destinations, func(k DestinationKey, _ Destination) bool { return k.Service.Unmarked() == service })
	return s
}

func TestAFailingServiceDoesNotAffectOthers(t *testing.T) {
	vip := netip.MustParseAddr("192.0.2.1")
	key := Key{Addr: vip}
	rapid.Check(t, func(t *rapid.T) {
		have, want := stateGen().Draw(t, "have").Of(key), stateGen().Draw(t, "want").Of(key)
		failing := ServiceKey{
			Key: key, Protocol: rapid.SampledFrom([]Protocol{TCP, UDP, SCTP}).Draw(t, "protocol"),
			Port: uint16(rapid.IntRange(1, 2).Draw(t, "port")),
		}
		progress := Progress{State: have.Clone()}
		for _, op := range Diff(have, want) {
			service, ofService := subject(op)
			switch {
			case !progress.Allows(op):
			case ofService && service == failing && rapid.Bool().Draw(t, "fails"):
				progress.Failed(op, errRefused)
			default:
				progress.Done(op)
			}
		}
		got, desired := without(progress.State, failing), without(want, failing)
		if len(desired.Services) == 0 {
			// Whether the VIP exists then depends on the failing service.
			got.Addresses, got.Guard, desired.Addresses, desired.Guard = nil, nil, nil, nil
		}
		if diff := cmp.Diff(desired, got, equateAddrs); diff != "" {
			t.Fatalf("other services after %s failed (-want +got):\n%s", failing, diff)
		}
	})
}
