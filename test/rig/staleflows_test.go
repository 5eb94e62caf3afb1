//go:build rig

package rig

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// The server is removed while the sync messages of its flows are still in the active director's buffer.
func TestUDPFlowsLeaveARemovedServerOnTheStandbyToo(t *testing.T) {
	p := pool{rigtest.New(t)}
	active := p.AddDirector(t)
	p.AwaitHolder(t, active)
	standby := p.AddDirector(t)
	servers := map[string]*v1alpha1.VirtualServer{webVIP: rigtest.Web("web", webVIP, withUDP), webVIP6: rigtest.Web("web6", webVIP6, withUDP)}
	p.Serve(t, servers[webVIP], servers[webVIP6])
	p.settle(t)
	for vip, vs := range servers {
		flood(t, unix.IPPROTO_UDP, netip.MustParseAddrPort(rigtest.HTTP(vip)), 6)
		p.Patch(t, vs, fmt.Sprintf(`{"spec":{"realServers":[{"address":%q}]}}`, vs.Spec.RealServers[0].Address))
		time.Sleep(6 * time.Second)
	}
	entries := rigtest.Sh(t, standby.Name, "ipvsadm -Lnc | grep ^UDP")
	for server, want := range map[string]int{rigtest.RS1IP: 2, rigtest.RS1IPv6: 2, rigtest.RS2IP: 0, rigtest.RS2IPv6: 0} {
		if got := strings.Count(entries, server); got != want {
			t.Errorf("the standby has %d flows to %s, want %d:\n%s", got, server, want, entries)
		}
	}
}
