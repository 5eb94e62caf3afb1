// Package statetest provides the fixtures that the tests of a director's parts share.
package statetest

import (
	"log/slog"
	"net"
	"net/netip"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// NewEnv returns the Env of node lb-1 in a pool with a prepared host and the link eth0. The part
// under test reads set as its peers. The clock follows package time, so it works with synctest.
func NewEnv(groups int, set *peers.Set) *state.Env {
	start, log := time.Now(), slog.New(slog.DiscardHandler)
	env := &state.Env{
		Node: "lb-1", Clock: state.NewClock(func() time.Duration { return time.Hour + time.Since(start) }), Log: log, RetryLog: log,
		Peers: func() peers.Set { return *set }, IsVIP: func(netip.Addr) bool { return false },
		Changed: func(netstate.Key) {}, Reevaluate: func() {},
	}
	env.Init(state.Pool{Name: "default", Groups: groups, Guard: true})
	env.Update(func(v *state.View) {
		v.Host, v.Placement = state.Host{Guarded: true}, &netstate.Placement{Primary: "eth0"}
		v.Links = []state.Link{{Interface: "eth0", Observed: true, Link: netdev.Link{
			Name: "eth0", Index: 2, Up: true, Running: true, MAC: net.HardwareAddr{2, 0, 0, 0, 0, 11},
			Addresses: []netip.Prefix{netip.PrefixFrom(Host(11), 24)},
		}}}
	})
	return env
}

// Host returns an address in the network of eth0.
func Host(last byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 168, 11, last}) }

// VIP returns an address in the network of eth0 that belongs to a group.
func VIP(group, groups int) netip.Addr {
	vip := Host(200)
	for election.GroupOf(vip, groups) != group {
		vip = vip.Next()
	}
	return vip
}

// Advance advances the time of a synctest bubble, and waits until its goroutines are idle.
func Advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// The statuses of gossip members.
var (
	Alive = liveness.Status{State: liveness.Alive}
	Dead  = liveness.Status{State: liveness.Dead}
	Left  = liveness.Status{State: liveness.Left}
)
