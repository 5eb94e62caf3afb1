package netstate

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func addrGen() *rapid.Generator[netip.Addr] {
	return rapid.SampledFrom([]netip.Addr{
		netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::1"),
	})
}

func sourceGen() *rapid.Generator[netip.Addr] {
	return rapid.SampledFrom([]netip.Addr{{}, netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")})
}

func serviceGen() *rapid.Generator[Service] {
	return rapid.Custom(func(t *rapid.T) Service {
		return Service{
			Scheduler:         rapid.SampledFrom([]string{"rr", "wrr", "mh"}).Draw(t, "scheduler"),
			Flags:             rapid.SampledFrom([]SchedulerFlags{0, Fallback, Fallback | Port}).Draw(t, "flags"),
			OnePacket:         rapid.Bool().Draw(t, "one packet"),
			Persistence:       time.Duration(rapid.IntRange(0, 2).Draw(t, "persistence")) * time.Second,
			PersistencePrefix: uint8(rapid.SampledFrom([]int{24, 32, 128}).Draw(t, "prefix")),
		}
	})
}

func destinationGen() *rapid.Generator[Destination] {
	return rapid.Custom(func(t *rapid.T) Destination {
		return Destination{
			Method:     rapid.SampledFrom([]Method{DR, TUN, NAT}).Draw(t, "method"),
			Weight:     rapid.Uint32Range(0, 2).Draw(t, "weight"),
			LastWeight: rapid.Uint32Range(0, 2).Draw(t, "last weight"),
			Upper:      rapid.Uint32Range(0, 2).Draw(t, "upper"),
			Lower:      rapid.Uint32Range(0, 2).Draw(t, "lower"),
		}
	})
}

// stateGen generates consistent states: every destination has a service, every service a VIP, and
// every VIP a guard.
func stateGen() *rapid.Generator[State] {
	return rapid.Custom(func(t *rapid.T) State {
		s := New()
		for _, vip := range rapid.SliceOfNDistinct(addrGen(), 0, 3, rapid.ID).Draw(t, "VIPs") {
			s.Guard[GuardKey{VIP: vip}] = Present{}
			s.Addresses[AddressKey{DummyLink, vip}] = Address{Source: sourceGen().Draw(t, "source")}
			if rapid.Bool().Draw(t, "the kernel answers") {
				s.Addresses[AddressKey{"eth0", vip}] = Address{}
			}
			drawServices(t, s, vip)
		}
		return s
	})
}

func drawServices(t *rapid.T, s State, vip netip.Addr) {
	protocols := rapid.SampledFrom([]Protocol{TCP, UDP, SCTP})
	for range rapid.IntRange(0, 3).Draw(t, "services") {
		k := ServiceKey{
			Key: Key{Addr: vip}, Protocol: protocols.Draw(t, "protocol"), Port: uint16(rapid.IntRange(1, 2).Draw(t, "port")),
			Marked: rapid.Bool().Draw(t, "marked"),
		}
		s.Services[k] = serviceGen().Draw(t, "service")
		s.Guard[GuardKey{VIP: vip, Protocol: k.Protocol, Port: k.Port}] = Present{}
		if k.Marked {
			s.Guard[GuardKey{VIP: vip, Protocol: k.Protocol, Port: k.Port, Marked: true}] = Present{}
		}
		if refused := refusedGen(vip).Draw(t, "refused"); refused != "" {
			s.Guard[GuardKey{VIP: vip, Protocol: k.Protocol, Port: k.Port, Refused: refused}] = Present{}
		}
		for range rapid.IntRange(0, 3).Draw(t, "destinations") {
			d := DestinationKey{k, addrGen().Draw(t, "server"), k.Port}
			s.Destinations[d] = destinationGen().Draw(t, "destination")
		}
	}
}

func refusedGen(vip netip.Addr) *rapid.Generator[ClientRange] {
	if vip.Is6() {
		return rapid.SampledFrom([]ClientRange{"", "::-::ff", "::-::ffff"})
	}
	return rapid.SampledFrom([]ClientRange{"", "0.0.0.0-9.255.255.255", "0.0.0.0-10.0.0.0"})
}

// exposedClients returns a source range that is missing although its service has just been opened.
func exposedClients(have, want, state State) ClientRange {
	for k := range want.Guard {
		service := GuardKey{VIP: k.VIP, Protocol: k.Protocol, Port: k.Port}
		_, was := have.Guard[service]
		_, is := state.Guard[service]
		if _, refused := state.Guard[k]; k.Refused != "" && !was && is && !refused {
			return k.Refused
		}
	}
	return ""
}

// service reports whether a guard entry has an unmarked service, and whether its packets are
// marked.
func (s State) service(k GuardKey) (unmarked, marks bool) {
	k.Marked = false
	_, unmarked = s.Services[k.service()]
	k.Marked = true
	_, marks = s.Guard[k]
	return unmarked, marks
}

// violation describes a broken invariant of a state, or returns "".
func violation(s State) string {
	for k := range s.Addresses {
		if _, guarded := s.Guard[GuardKey{VIP: k.Addr}]; !guarded {
			return fmt.Sprintf("%s has no guard", k)
		}
		if _, ok := s.Addresses[AddressKey{DummyLink, k.Addr}]; !ok {
			return fmt.Sprintf("%s exists without the VIP on %s", k, DummyLink)
		}
	}
	for k := range s.Guard {
		if k.Refused != "" {
			continue // A source range may precede and outlast its service.
		}
		if k.isService() && !s.HasService(k) {
			return fmt.Sprintf("%s has no service", k)
		}
		unmarked, marks := s.service(k)
		if k.isService() && !k.Marked && !unmarked && !marks {
			return fmt.Sprintf("%s opens a port whose only service is marked, without marking", k)
		}
	}
	for k := range s.Services {
		if _, ok := s.Addresses[AddressKey{DummyLink, k.Key.Addr}]; !ok {
			return fmt.Sprintf("%s has no VIP", k)
		}
	}
	for k := range s.Destinations {
		if _, ok := s.Services[k.Service]; !ok {
			return fmt.Sprintf("%s has no service", k)
		}
	}
	return ""
}

// regressions are the minimal inputs of earlier property test failures.
var regressions = map[string]struct{ have, want string }{
	"a VIP without services": {"", "guard 192.0.2.1\naddress 192.0.2.1 dev dummy-lvs"},
	"a server at weight 0 is replaced": {
		webGuard + webVIP + "service TCP 192.0.2.1:80 rr\ndestination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 0",
		webGuard + webVIP + "service TCP 192.0.2.1:80 rr\ndestination TCP 192.0.2.1:80 10.0.0.8:80 DR weight 0",
	},
	"a VIP is replaced by one with a source range": {
		"guard 192.0.2.2\naddress 192.0.2.2 dev dummy-lvs", webGuard + webVIP + refused + "service TCP 192.0.2.1:80 rr",
	},
}

func TestDiffRegressions(t *testing.T) {
	for name, tc := range regressions {
		t.Run(name, func(t *testing.T) {
			have, want := parse(t, tc.have), parse(t, tc.want)
			checkDiff(t, have, want)
			// Each bit of failures makes one operation fail.
			for failures := range 1 << len(Diff(have, want)) {
				checkFailures(t, have, want, func() bool {
					fails := failures&1 != 0
					failures >>= 1
					return fails
				})
			}
		})
	}
}

func TestDiffReachesTheDesiredState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		checkDiff(t, stateGen().Draw(t, "have"), stateGen().Draw(t, "want"))
	})
}

// checkDiff applies a Diff and checks the invariants after each operation.
func checkDiff(t rapid.TB, have, want State) {
	state := have.Clone()
	for _, op := range Diff(have, want) {
		checkOp(t, state, want, op)
		state.Apply(op)
		if wrong := violation(state); wrong != "" {
			t.Fatalf("after %s: %s", op, wrong)
		}
		if clients := exposedClients(have, want, state); clients != "" {
			t.Fatalf("after %s: a service is open to %s", op, clients)
		}
	}
	if diff := cmp.Diff(want, state, equateAddrs); diff != "" {
		t.Fatalf("final state (-want +got):\n%s", diff)
	}
	if ops := Diff(state, want); len(ops) != 0 {
		t.Fatalf("a second Diff returns %v, want nothing", ops)
	}
}

// checkOp checks that an operation is valid for the current state.
func checkOp(t rapid.TB, state, want State, op Op) {
	t.Helper()
	var verb Verb
	var exists bool
	switch c := op.(type) {
	case GuardChange:
		verb = c.Verb
		_, exists = state.Guard[c.Entry]
	case AddressChange:
		verb = c.Verb
		_, exists = state.Addresses[c.Entry]
	case ServiceChange:
		verb = c.Verb
		_, exists = state.Services[c.Entry]
	case DestinationChange:
		verb = c.Verb
		_, exists = state.Destinations[c.Entry]
		if verb == Del {
			checkReplacements(t, state, want, c.Entry.Service)
		}
	default:
		t.Fatalf("an operation of type %T", op)
	}
	if exists == (verb == Add) {
		t.Fatalf("%s, but the entry exists: %t", op, exists)
	}
}

// checkReplacements checks that a service already has all its desired destinations.
func checkReplacements(t rapid.TB, state, want State, service ServiceKey) {
	t.Helper()
	for k, v := range want.Destinations {
		if got, ok := state.Destinations[k]; k.Service == service && (!ok || got != v) {
			t.Fatalf("a destination of %s is deleted before %s is ready", service, k)
		}
	}
}

// schedules returns the services that have a destination with a nonzero weight.
func schedules(s State) map[ServiceKey]bool {
	services := map[ServiceKey]bool{}
	for k, v := range s.Destinations {
		if v.Weight > 0 {
			services[k.Service] = true
		}
	}
	return services
}

// This test fixes the services, because stateGen rarely generates the same ones twice.
func TestDiffAlwaysLeavesAUsableDestination(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		have, want := New(), New()
		for _, s := range []State{have, want} {
			for port := range uint16(2) {
				k := ServiceKey{Key: Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: TCP, Port: port + 1}
				s.Services[k] = Service{Scheduler: "wrr"}
				for _, server := range rapid.SliceOfDistinct(addrGen(), rapid.ID).Draw(t, "servers") {
					s.Destinations[DestinationKey{k, server, k.Port}] = Destination{Method: DR, Weight: rapid.Uint32Range(0, 2).Draw(t, "weight")}
				}
			}
		}
		before, after := schedules(have), schedules(want)
		progress := Progress{State: have.Clone()}
		for _, op := range Diff(have, want) {
			attempt(&progress, op, randomFailures(t))
			now := schedules(progress.State)
			for service := range after {
				if before[service] && !now[service] {
					t.Fatalf("after %s: %s temporarily has no destination with a weight", op, service)
				}
			}
		}
	})
}

func randomFailures(t *rapid.T) func() bool {
	return func() bool { return rapid.IntRange(0, 4).Draw(t, "luck") == 0 }
}

// attempt applies or fails an operation, if progress allows it.
func attempt(progress *Progress, op Op, fails func() bool) {
	switch {
	case !progress.Allows(op):
	case fails():
		progress.Failed(op, errRefused)
	default:
		progress.Done(op)
	}
}

func TestDiffIsSafeUnderAnyFailure(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		checkFailures(t, stateGen().Draw(t, "have"), stateGen().Draw(t, "want"), randomFailures(t))
	})
}

// checkFailures reconciles three times with failing operations, and checks the invariants throughout.
func checkFailures(t rapid.TB, state, want State, fails func() bool) {
	for range 3 {
		for _, key := range append(state.Keys(), want.Keys()...) {
			progress := Progress{State: state.Of(key)}
			for _, op := range Diff(state.Of(key), want.Of(key)) {
				attempt(&progress, op, fails)
				if wrong := violation(progress.State); wrong != "" {
					t.Fatalf("after %s: %s", op, wrong)
				}
			}
			if diff := cmp.Diff(want.Of(key), progress.State, equateAddrs); progress.Err() == nil && diff != "" {
				t.Fatalf("%s differs although nothing failed (-want +got):\n%s", key, diff)
			}
			state = replace(state, key, progress.State)
		}
	}
}

// replace returns a copy of s in which key has the entries of part.
func replace(s State, key Key, part State) State {
	s = s.Clone()
	for _, op := range append(Diff(s.Of(key), New()), Diff(New(), part)...) {
		s.Apply(op)
	}
	return s
}

func TestDiffTreatsKeysIndependently(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		have, want := stateGen().Draw(t, "have"), stateGen().Draw(t, "want")
		both := have.Clone()
		for _, op := range Diff(New(), want) {
			both.Apply(op)
		}
		var apart []string
		for _, key := range both.Keys() {
			for _, op := range Diff(have.Of(key), want.Of(key)) {
				apart = append(apart, op.String())
			}
		}
		var together []string
		for _, op := range Diff(have, want) {
			together = append(together, op.String())
		}
		if diff := cmp.Diff(apart, together); diff != "" {
			t.Fatalf("keys depend on each other (-apart +together):\n%s", diff)
		}
	})
}
