package programmer

import (
	"net/netip"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var (
	vip1 = netstate.Key{Addr: netip.MustParseAddr("192.168.11.200")}
	vip2 = netstate.Key{Addr: netip.MustParseAddr("192.168.11.201")}
	rs1  = netip.MustParseAddr("192.168.11.135")
	rs2  = netip.MustParseAddr("192.168.11.138")
	addr = cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})
)

// defaultDrain is the drain timeout of a service without a policy.
const defaultDrain = 30 * time.Second

var sorry = netip.MustParseAddr("192.168.11.250")

// checked returns a plan whose real servers have one check and weight 100.
func checked(policy plan.Policy, servers ...netip.Addr) plan.Desired {
	d := plantest.Plan(vip1, servers...)
	d.Policies = map[netstate.ServiceKey]*plan.Policy{plantest.Web(vip1): &policy}
	for key, destination := range d.State.Destinations {
		destination.Weight = 100
		d.State.Destinations[key] = destination
		d.Checks[key] = []plan.Check{{Probe: health.Probe{Target: health.Target{Type: health.TCP, Addr: key.Addr, Port: 80}}}}
	}
	return d
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
