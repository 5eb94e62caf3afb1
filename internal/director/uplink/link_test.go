package uplink

import (
	"errors"
	"fmt"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestOnlyGlitchesOnWorkingNodeAreTransient(t *testing.T) {
	for name, tc := range map[string]struct {
		before, err error
		want        bool
	}{
		"lost reply":                {nil, netns.ErrLostReply, true},
		"no failure":                {nil, nil, false},
		"unprepared node":           {state.ErrPending, netns.ErrLostReply, false},
		"no IPVS":                   {nil, ipvs.ErrNoIPVS, false},
		"no announcement interface": {nil, netdev.ErrNoLink, false},
		"kube-proxy without guard":  {nil, ErrNeedsGuard, false},
	} {
		err := tc.err
		if err != nil {
			err = fmt.Errorf("preparing the node: %w", err)
		}
		if got := transient(err, state.Host{Err: tc.before}); got != tc.want {
			t.Errorf("%s: transient = %t, want %t", name, got, tc.want)
		}
	}
}

func TestEachWatcherUpdatesOnlyItsLink(t *testing.T) {
	env := statetest.NewEnv(1, &peers.Set{})
	OutdateGuard(env)
	SetPlacement(env, &netstate.Placement{Primary: "eth0", Secondary: netstate.Networks{{Link: "eth1"}}})
	errBond := errors.New("unsupported bond mode")
	watcher := Watcher{Env: env, Interface: "eth1", Apply: func(netdev.Link) error { return errBond }, SiteChanged: func() {}}
	watcher.update(netdev.Link{Name: "eth1", Index: 3})
	view := env.View()
	if second := view.Link("eth1"); !second.Observed || second.Index != 3 || !errors.Is(second.Err, errBond) {
		t.Errorf("eth1 = %+v", second)
	}
	if primary := view.Primary(); primary.Index != 2 || primary.Err != nil || view.Host.Guarded {
		t.Errorf("primary = %+v, guarded: %t; want it unchanged and the guard outdated", primary, view.Host.Guarded)
	}
}
