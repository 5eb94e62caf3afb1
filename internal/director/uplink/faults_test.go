package uplink

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestLinkChangeReachesTheStatusAndTheElection(t *testing.T) {
	address := netip.MustParsePrefix("198.51.100.11/24")
	env := statetest.NewEnv(1, &peers.Set{})
	secondary := netstate.Networks{{Link: "eth1", Address: address}}
	SetPlacement(env, &netstate.Placement{Primary: "eth0", Secondary: secondary, Connected: secondary})
	var calls []string
	var applyErr error
	record := func(name string) func() { return func() { calls = append(calls, name) } }
	env.Changed, env.Reevaluate = func(netstate.Key) { record("status")() }, record("election")
	watcher := Watcher{
		Env: env, Interface: "eth1", Apply: func(netdev.Link) error { return applyErr }, OnReset: record("reset"), SiteChanged: record("plans"),
	}
	vips := func() []netstate.Key { return []netstate.Key{{Addr: netip.MustParseAddr("198.51.100.200")}} }
	var link netdev.Link
	var silence state.FaultKind
	for _, step := range []struct {
		change  func()
		kind    state.FaultKind
		message string
		// also are the calls before those for the status and the election.
		also []string
	}{
		{func() { link = netdev.Link{Name: "eth1", Index: 3, Up: true, Running: true} }, state.Down, "has no address", []string{"plans"}},
		{func() { link.Addresses = []netip.Prefix{address} }, state.NoFault, "", []string{"plans"}},
		{func() { silence = state.Unverified }, state.Unverified, "its only known neighbor", nil},
		{func() { silence = state.Silent }, state.Silent, "no known neighbor answers", nil},
		{func() { link.Running = false }, state.Down, "is down", nil},
		{func() { link.Up = false }, state.Down, "is down", nil},
		{func() { link.Up, link.Running, silence = true, true, state.NoFault }, state.NoFault, "", []string{"reset"}},
		{func() { applyErr = errors.New("no socket") }, state.Down, "is unusable: no socket", nil},
	} {
		calls = nil
		step.change()
		watcher.update(link)
		if want := append(step.also, "status", "election"); !slices.Equal(calls, want) {
			t.Errorf("%+v: calls = %q, want %q", link, calls, want)
		}
		silenceOf := func(string) state.FaultKind { return silence }
		fault := append(Faults(env.View(), nil, silenceOf, vips), state.Fault{})[0]
		if fault.Kind != step.kind || !strings.Contains(fault.Message, step.message) {
			t.Errorf("%+v: fault = %+v, want kind %d with %q", link, fault, step.kind, step.message)
		}
		if faults := Faults(env.View(), nil, silenceOf, func() []netstate.Key { return nil }); len(faults) > 0 {
			t.Errorf("%+v: a network without a VIP has the faults %+v", link, faults)
		}
	}
}
