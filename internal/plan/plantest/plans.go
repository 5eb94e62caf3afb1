// Package plantest builds plans for the tests of the packages that apply them.
package plantest

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Web returns the service on port 80.
func Web(key netstate.Key) netstate.ServiceKey {
	return netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 80}
}

// Destination returns a real server of Web.
func Destination(key netstate.Key, server netip.Addr) netstate.DestinationKey {
	return netstate.DestinationKey{Service: Web(key), Addr: server, Port: 80}
}

// Plan returns a plan for port 80 with real servers of weight 1.
func Plan(key netstate.Key, servers ...netip.Addr) plan.Desired {
	d := plan.Desired{Stored: plan.Stored{Key: key, State: netstate.New(), Checks: map[netstate.DestinationKey][]plan.Check{}}}
	d.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: key.Addr}] = netstate.Address{}
	d.State.Guard[netstate.GuardKey{VIP: key.Addr}] = netstate.Present{}
	d.State.Guard[netstate.GuardKey{VIP: key.Addr, Protocol: netstate.TCP, Port: 80}] = netstate.Present{}
	d.State.Services[Web(key)] = netstate.Service{Scheduler: "wrr"}
	for _, server := range servers {
		d.State.Destinations[Destination(key, server)] = netstate.Destination{Method: netstate.DR, Weight: 1}
	}
	return d
}

// ScheduledBy is Plan with another scheduler.
func ScheduledBy(scheduler string, key netstate.Key, servers ...netip.Addr) plan.Desired {
	d := Plan(key, servers...)
	d.State.Services[Web(key)] = netstate.Service{Scheduler: scheduler}
	return d
}

// WithMarks marks every service of a plan.
func WithMarks(d plan.Desired) plan.Desired {
	marked := plan.Desired{Stored: plan.Stored{Key: d.Key, State: netstate.New()}}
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

// Alt returns the service on port 8080.
func Alt(key netstate.Key) netstate.ServiceKey {
	return netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 8080}
}

// WithAlt adds port 8080 with a scheduler that the fake kernel lacks.
func WithAlt(d plan.Desired, server netip.Addr) plan.Desired {
	d.State.Services[Alt(d.Key)] = netstate.Service{Scheduler: "twos"}
	d.State.Guard[netstate.GuardKey{VIP: d.Key.Addr, Protocol: netstate.TCP, Port: 8080}] = netstate.Present{}
	destination := netstate.DestinationKey{Service: Alt(d.Key), Addr: server, Port: 8080}
	d.State.Destinations[destination] = netstate.Destination{Method: netstate.DR, Weight: 1}
	return d
}
