package kerneltest

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// noScheduler is a name that no kernel has.
const noScheduler = "nosuch"

// failsAlone applies one batch that includes a service with an unknown scheduler.
func failsAlone(t *testing.T, s *subject) {
	s.prepare(t)
	want := Parse(t, contractState)
	bad := netstate.ServiceKey{Key: want.Keys()[0], Protocol: netstate.TCP, Port: 81}
	all := want.Clone()
	all.Services[bad] = netstate.Service{Scheduler: noScheduler}
	all.Destinations[netstate.DestinationKey{Service: bad, Addr: netip.MustParseAddr("10.0.0.7"), Port: 81}] = netstate.Destination{Method: netstate.DR, Weight: 1}
	ops := netstate.Diff(netstate.New(), all)
	for i, err := range s.ApplyAll(context.Background(), ops) {
		change, isService := ops[i].(netstate.ServiceChange)
		destination, isDestination := ops[i].(netstate.DestinationChange)
		fails := isService && change.Entry == bad || isDestination && destination.Entry.Service == bad
		if fails != (err != nil) {
			t.Errorf("%s = %v, want an error: %t", ops[i], err, fails)
		}
		var missing ipvs.SchedulerUnavailable
		if isService && fails && !errors.As(err, &missing) {
			t.Errorf("%s = %v, want SchedulerUnavailable", ops[i], err)
		}
	}
	s.wantState(t, want)
}

func detectsDeletion(t *testing.T, s *subject) {
	s.prepare(t)
	want := Parse(t, contractState)
	s.transition(t, netstate.New(), want)
	for k, v := range want.Services {
		for range 2 {
			if intact, err := s.Intact(context.Background(), k); err != nil || !intact {
				t.Fatalf("Intact(%s) = %t, %v", k, intact, err)
			}
		}
		if err := s.Apply(context.Background(), netstate.ServiceChange{Verb: netstate.Del, Entry: k, Value: v}); err != nil {
			t.Fatal(err)
		}
		if intact, err := s.Intact(context.Background(), k); err != nil || intact {
			t.Fatalf("Intact(%s) = %t, %v after the deletion", k, intact, err)
		}
	}
}

// digests checks which digests change after each operation.
func digests(t *testing.T, s *subject) {
	s.prepare(t)
	read := func() map[netstate.Key]uint64 {
		t.Helper()
		all, err := s.Digests(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	states := []netstate.State{netstate.New(), Parse(t, contractState), Parse(t, `
guard 192.0.2.1
guard TCP 192.0.2.1:80
guard marked TCP 192.0.2.1:443
address 192.0.2.1 dev dummy-lvs src 198.51.100.3
address 192.0.2.1 dev eth0
service TCP 192.0.2.1:80 rr
destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 2
destination TCP 192.0.2.1:80 10.0.0.8:80 DR weight 65535
`), netstate.New()}
	before := read()
	for i, want := range states[1:] {
		for _, op := range netstate.Diff(states[i], want) {
			if err := s.Apply(context.Background(), op); err != nil {
				t.Fatal(err)
			}
			after := read()
			changed := map[netstate.Key]bool{op.Key(): true}
			for key := range maps.Keys(union(before, after)) {
				if differs := before[key] != after[key]; differs != changed[key] {
					t.Errorf("%s: the digest of %s changed: %t", op, key, differs)
				}
			}
			before = after
		}
	}
	if again := read(); !maps.Equal(before, again) {
		t.Errorf("the digests changed without an operation: %v, previously %v", again, before)
	}
}

// predictsDigests uses typical VIPs of both families.
func predictsDigests(t *testing.T, s *subject) {
	s.prepare(t)
	state := Parse(t, `
guard 192.0.2.1
guard TCP 192.0.2.1:80
address 192.0.2.1 dev dummy-lvs src 198.51.100.3
address 192.0.2.1 dev eth0
address 192.0.2.2 dev dummy-lvs
address 2001:db8::a1 dev dummy-lvs
service TCP 192.0.2.1:80 wrr
service UDP 192.0.2.1:53 rr
service SCTP 192.0.2.2:3868 lc
service TCP [2001:db8::a1]:443 wlc
destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 2
destination TCP 192.0.2.1:80 10.0.0.171:80 DR weight 0
destination UDP 192.0.2.1:53 10.0.0.7:53 TUN weight 65535
destination TCP [2001:db8::a1]:443 [2001:db8::b]:443 DR weight 1
`)
	s.transition(t, netstate.New(), state)
	read, err := s.Digests(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range state.Keys() {
		part := state.Of(key)
		if digest, known := s.DigestOf(key, part); !known || digest != read[key] {
			t.Errorf("DigestOf(%s) = %d, %t; the kernel's is %d", key, digest, known, read[key])
		}
		clear(part.Services)
		if digest, _ := s.DigestOf(key, part); digest == read[key] {
			t.Errorf("%s has the same digest without its services", key)
		}
	}
}

func union(a, b map[netstate.Key]uint64) map[netstate.Key]uint64 {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}
