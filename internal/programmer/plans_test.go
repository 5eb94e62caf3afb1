package programmer

import (
	"net/netip"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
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

func webOf(key netstate.Key) netstate.ServiceKey {
	return netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 80}
}

func destinationOf(key netstate.Key, server netip.Addr) netstate.DestinationKey {
	return netstate.DestinationKey{Service: webOf(key), Addr: server, Port: 80}
}

// desired returns a plan for port 80 with real servers of weight 1.
func desired(key netstate.Key, servers ...netip.Addr) plan.Desired {
	d := plan.Desired{Key: key, State: netstate.New(), Checks: map[netstate.DestinationKey][]plan.Check{}}
	d.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: key.Addr}] = netstate.Address{}
	d.State.Guard[netstate.GuardKey{VIP: key.Addr}] = netstate.Present{}
	d.State.Guard[netstate.GuardKey{VIP: key.Addr, Protocol: netstate.TCP, Port: 80}] = netstate.Present{}
	d.State.Services[webOf(key)] = netstate.Service{Scheduler: "wrr"}
	for _, server := range servers {
		d.State.Destinations[destinationOf(key, server)] = netstate.Destination{Method: netstate.DR, Weight: 1}
	}
	return d
}

// scheduledBy returns a plan for port 80 with the given scheduler.
func scheduledBy(scheduler string, key netstate.Key, servers ...netip.Addr) plan.Desired {
	d := desired(key, servers...)
	d.State.Services[webOf(key)] = netstate.Service{Scheduler: scheduler}
	return d
}

var sorry = netip.MustParseAddr("192.168.11.250")

// checked returns a plan whose real servers have one check and weight 100.
func checked(policy plan.Policy, servers ...netip.Addr) plan.Desired {
	d := desired(vip1, servers...)
	d.Policies = map[netstate.ServiceKey]*plan.Policy{webOf(vip1): &policy}
	for key, destination := range d.State.Destinations {
		destination.Weight = 100
		d.State.Destinations[key] = destination
		d.Checks[key] = []plan.Check{{Probe: health.Probe{Target: health.Target{Type: health.TCP, Addr: key.Addr, Port: 80}}}}
	}
	return d
}

// marks returns the plan with all services marked.
func marks(d plan.Desired) plan.Desired {
	marked := plan.Desired{Key: d.Key, State: netstate.New()}
	marked.State.Addresses = d.State.Addresses
	for k, v := range d.State.Guard {
		marked.State.Guard[k] = v
		if k.Port != 0 {
			k.Marked = true
			marked.State.Guard[k] = v
		}
	}
	for k, v := range d.State.Services {
		k.Marked = true
		marked.State.Services[k] = v
	}
	for k, v := range d.State.Destinations {
		k.Service.Marked = true
		marked.State.Destinations[k] = v
	}
	return marked
}

func altOf(key netstate.Key) netstate.ServiceKey {
	return netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 8080}
}

// withAlt adds port 8080 with a scheduler that the fake kernel lacks.
func withAlt(d plan.Desired, server netip.Addr) plan.Desired {
	d.State.Services[altOf(d.Key)] = netstate.Service{Scheduler: "twos"}
	d.State.Guard[netstate.GuardKey{VIP: d.Key.Addr, Protocol: netstate.TCP, Port: 8080}] = netstate.Present{}
	d.State.Destinations[netstate.DestinationKey{Service: altOf(d.Key), Addr: server, Port: 8080}] = netstate.Destination{Method: netstate.DR, Weight: 1}
	return d
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
