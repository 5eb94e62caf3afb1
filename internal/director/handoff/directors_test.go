package handoff

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

// guardedDirectors is a DirectorsKernel that keeps its last request.
type guardedDirectors struct {
	request string
	err     error
}

func (g *guardedDirectors) SetDirectors(_ context.Context, macs []net.HardwareAddr) error {
	g.request = fmt.Sprint(macs)
	return g.err
}

func TestPeersLearnOnlyWhatTheGuardHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set peers.Set
		var published gossip.State
		k := &guardedDirectors{}
		d := NewDirectors(statetest.NewEnv(1, &set), k, func(change func(*gossip.State)) { change(&published) })
		peer := peers.Peer{Node: "lb-2", MAC: "02:00:00:00:00:0c", Live: true}
		for _, step := range []struct {
			name      string
			do        func()
			request   string
			complete  bool
			published int
		}{
			{name: "the peers are unknown", do: func() {}},
			{name: "there is none", do: func() { set.Known = true }, request: "[]", complete: true},
			{name: "nothing changes", do: func() {}, complete: true},
			{name: "the kernel rejects a peer", do: func() { set.List, k.err = []peers.Peer{peer}, errors.ErrUnsupported }, request: "[02:00:00:00:00:0c]"},
			{name: "the retry is not due", do: func() { k.err = nil }},
			{name: "it is due", do: func() { time.Sleep(RetryInterval) }, request: "[02:00:00:00:00:0c]", complete: true, published: 1},
			{name: "a live peer has no address yet", do: func() { set.List = append(set.List, peers.Peer{Node: "lb-3", Live: true}) }, published: 1},
		} {
			k.request = ""
			step.do()
			if complete := d.Sync(t.Context()); complete != step.complete || k.request != step.request || len(published.Directors) != step.published {
				t.Errorf("%s: Sync = %t after the request %q, and peers learn %v; want %t, %q and %d addresses",
					step.name, complete, k.request, published.Directors, step.complete, step.request, step.published)
			}
		}
	})
}

// A peer whose guard lacks this director would send its forwarded packets back to it.
func TestWhichPeerIsUnawareOfThisDirector(t *testing.T) {
	primary, secondary := gossip.MAC{2, 1}, gossip.MAC{2, 2}
	links := []state.Link{{Link: netdev.Link{MAC: primary[:]}}, {Link: netdev.Link{MAC: secondary[:]}}, {}}
	knows := func(macs ...gossip.MAC) gossip.State { return gossip.State{Directors: macs} }
	for name, tc := range map[string]struct {
		member       gossip.Member
		hasSecondary bool
		unaware      bool
	}{
		"it knows both links":               {member: gossip.Member{Liveness: statetest.Alive, State: knows(primary, secondary)}, hasSecondary: true},
		"it lacks the primary link":         {member: gossip.Member{Liveness: statetest.Alive, State: knows(secondary)}, unaware: true},
		"it lacks the secondary link":       {member: gossip.Member{Liveness: statetest.Alive, State: knows(primary)}, hasSecondary: true, unaware: true},
		"it has no secondary link itself":   {member: gossip.Member{Liveness: statetest.Alive, State: knows(primary)}},
		"it reports no addresses":           {member: gossip.Member{Liveness: statetest.Alive}},
		"it is dead":                        {member: gossip.Member{Liveness: statetest.Dead, State: knows(secondary)}},
		"only another director can hear it": {member: gossip.Member{Liveness: statetest.Alive, State: knows(secondary), Relayed: true}},
	} {
		tc.member.Node = "lb-2"
		set := peers.Set{List: []peers.Peer{{Node: "lb-2"}}, Gossip: gossip.View{Members: []gossip.Member{tc.member}}}
		if tc.hasSecondary {
			set.List[0].Secondary = []peers.Interface{{}}
		}
		if got := UnawareOfLinks(set, links); got == "lb-2" != tc.unaware {
			t.Errorf("%s: UnawareOfLinks = %q, want lb-2: %t", name, got, tc.unaware)
		}
	}
}
