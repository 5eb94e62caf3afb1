package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// The status of a stopped lone director keeps KernelAnswers, but its kernel cannot know a VIP that was created later.
func TestLoadBalancerOnNodeOfStoppedLoneDirectorBlocksNewVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := ethernet.MAC{2, 0, 0, 0, 0, 0x12}
		n := newNode(11)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", MAC: stopped.String(), KernelAnswers: true}})
		p.Join(pool())
		advance(time.Second)
		p.plan(vip2)
		advance(10 * time.Minute)
		if !p.Announces(vip2.Addr) {
			t.Fatal("the successor is not active")
		}
		n.setOwners(vip1.Addr, stopped)
		p.plan(vip1, vip2)
		advance(10 * time.Second)
		if p.Announces(vip1.Addr) {
			t.Error("announced while another load balancer has the address")
		}
	})
}
