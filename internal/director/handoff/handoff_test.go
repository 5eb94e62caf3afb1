package handoff

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// fakeKernel records the relay. All its neighbors are down.
type fakeKernel struct {
	relay guard.Relay
	err   error
	// onSet, if set, runs during SetRelay.
	onSet func()
}

func (k *fakeKernel) SetRelay(_ context.Context, relay guard.Relay) error {
	k.relay = relay
	if k.onSet != nil {
		k.onSet()
	}
	return k.err
}

func (*fakeKernel) Probe(context.Context, string, netip.Addr) (bool, error) { return false, nil }

type fakeWorker programmer.Schedulers

func (fakeWorker) Busy() bool                          { return false }
func (w fakeWorker) Schedulers() programmer.Schedulers { return programmer.Schedulers(w) }

// newStandby returns the Relay of a standby of lb-2, with one VIP.
func newStandby(k *fakeKernel, w fakeWorker) *Relay {
	env := statetest.NewEnv(1, &peers.Set{List: []peers.Peer{{Node: "lb-2", Address: statetest.Host(12), MAC: "02:00:00:00:00:0c"}}})
	env.IsVIP = func(netip.Addr) bool { return true }
	env.SetGroup(0, state.Group{Role: state.Role{Holder: "lb-2", Previous: "lb-2"}})
	r := NewRelay(env, k, w, w.Schedulers, func() bool { return true }, func() Arrivals { return Arrivals{} })
	r.UpdateVIP(statetest.VIP(0, 1))
	return r
}

func (r *Relay) setRole(role state.Role) {
	r.UpdateRole(r.env.View().Groups[0].Role, role)
	r.env.SetGroup(0, state.Group{Role: role})
}

func TestRelayEndsAfterSecondFailedProbeAndResumesWithLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{}
		r := newStandby(k, fakeWorker{})
		r.env.Update(func(v *state.View) { v.Host.Sloppy = &netstate.Sloppy{} })
		want := func(when string, relaying bool) {
			t.Helper()
			r.Sync(t.Context())
			if len(k.relay.To) > 0 != relaying {
				t.Errorf("%s: relay = %+v", when, k.relay)
			}
			time.Sleep(ProbeInterval)
		}
		want("on a standby", true)
		r.setRole(state.Role{Leader: true, Holder: "lb-2", Previous: "lb-2"})
		want("after the first, possibly stale probe", true)
		want("after the second probe", false)
		r.setRole(state.Role{Leader: true, Holder: "lb-2", Previous: "lb-2"})
		want("while the Lease is the old one", false)
		r.setRole(state.Role{Holder: "lb-2", Previous: "lb-2"})
		want("after lb-2 leads again", true)
	})
}

func TestRelayIsProgrammedAgainAfterResetDuringRequest(t *testing.T) {
	for name, err := range map[string]error{"request succeeds": nil, "request fails": errors.New("no such device")} {
		t.Run(name, func(t *testing.T) {
			k := &fakeKernel{err: err}
			r := newStandby(k, fakeWorker{})
			k.onSet = r.Reset
			r.Sync(t.Context())
			*k = fakeKernel{} // The guard is recreated without a relay.
			r.Sync(t.Context())
			if len(k.relay.To) == 0 {
				t.Error("the relay was not programmed again")
			}
		})
	}
}

func TestSloppyModeWithMixedSchedulers(t *testing.T) {
	r := newStandby(&fakeKernel{err: errors.New("not supported")}, fakeWorker{StatelessTCP: true, OtherTCP: true, StatelessSCTP: true})
	r.env.Update(func(v *state.View) { v.Pool.Guard = false })
	if got, _ := r.Sloppy(); got == nil || !got.TCP {
		t.Errorf("without a guard: %+v, want TCP on", got)
	}
	r.env.Update(func(v *state.View) { v.Pool.Guard = true })
	if got, _ := r.Sloppy(); got != nil {
		t.Errorf("while the previous process's relay may remain: %+v, want nil", got)
	}
	r.Sync(t.Context())
	if got, _ := r.Sloppy(); got == nil || !got.TCP || !got.SCTP {
		t.Errorf("after the kernel rejected the relay: %+v, want both on", got)
	}
}

func TestTooManyDirectorsAreNotPublished(t *testing.T) {
	macs := make([]ethernet.MAC, gossip.MaxDirectors+1)
	if got := toGossip(macs[1:]); len(got) != gossip.MaxDirectors {
		t.Errorf("published %d addresses, want %d", len(got), gossip.MaxDirectors)
	}
	if got := toGossip(macs); got != nil {
		t.Errorf("published %v, want nil", got)
	}
	if toGossip(nil) == nil {
		t.Error("an empty set is not published")
	}
}

func TestSloppyModeStaysOnWithBGP(t *testing.T) {
	env := &state.Env{}
	env.Init(state.Pool{Guard: true, BGP: &bgp.Settings{}})
	env.Peers = func() peers.Set { return peers.Set{} }
	env.SetGroup(0, state.Group{Role: state.Role{Previous: "lb-2"}})
	w := fakeWorker{StatelessTCP: true, OtherTCP: true}
	r := NewRelay(env, nil, w, w.Schedulers, func() bool { return true }, func() Arrivals { return Arrivals{} })
	if mode, _ := r.Sloppy(); mode == nil || !mode.TCP || !mode.ICMP {
		t.Errorf("a standby with both kinds of service has the sloppy mode %+v, want TCP and ICMP", mode)
	}
}
