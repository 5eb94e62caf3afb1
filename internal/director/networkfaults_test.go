package director

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestNetworkFaultReachesTheStatusOfItsVIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused, vipChanged, directorChanged atomic.Bool
		p := startAs(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir(), func(c *Config) {
			c.Network.RefusedRoutes = func() []routetable.Refusal {
				if !refused.Load() {
					return nil
				}
				return []routetable.Refusal{{Node: vip1.Addr.Next(), Cause: "no such device"}}
			}
			c.Listener = statusListener{c.Listener, func(key netstate.Key) {
				vipChanged.CompareAndSwap(false, key == vip1)
				directorChanged.CompareAndSwap(false, key == netstate.Key{})
			}}
		})
		p.Join(pool())
		p.SetPeers(peers.Rank{}, nil)
		advance(time.Second)
		p.plan(vip1)
		advance(time.Minute)
		for _, faulty := range []bool{true, false} {
			vipChanged.Store(false)
			directorChanged.Store(false)
			refused.Store(faulty)
			advance(2 * evaluateInterval)
			if fault := p.Locate(vip1.Addr).Fault; strings.Contains(fault.Message, "no such device") != faulty {
				t.Errorf("with a refused route: %t; the VIP's fault is %+v", faulty, fault)
			}
			if !vipChanged.Load() || !directorChanged.Load() {
				t.Errorf("with a refused route: %t; VIP refreshed: %t, director refreshed: %t", faulty, vipChanged.Load(), directorChanged.Load())
			}
		}
	})
}
