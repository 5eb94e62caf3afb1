package plan

import (
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// overrule has servers go on that are down by their health checks alone, where all servers of a
// service are down and its Policy says so: a check that all fail at once is more likely to be
// broken than they are.
func (p *pass) overrule(conditions map[netstate.DestinationKey]condition, verdict func(health.Probe) health.Status) {
	spared := map[netstate.ServiceKey][]netstate.DestinationKey{}
	for service := range p.desired.State.Services {
		if p.desired.Policy(service).Overrule {
			spared[service] = nil
		}
	}
	if len(spared) == 0 {
		return
	}
	for key, condition := range conditions {
		failing, overrules := spared[key.Service]
		switch {
		case !overrules || p.desired.State.Destinations[key].Weight == 0:
		case condition != down:
			delete(spared, key.Service)
		case p.desired.failsItsChecksOnly(key, verdict):
			spared[key.Service] = append(failing, key)
		}
	}
	for service, failing := range spared {
		for _, key := range failing {
			conditions[key] = up
			p.later.Overruled[service] = struct{}{}
		}
	}
}

// failsItsChecksOnly says whether nothing but a user's health check keeps a destination down.
func (d Desired) failsItsChecksOnly(key netstate.DestinationKey, verdict func(health.Probe) health.Status) bool {
	if _, unready := d.Unready[key]; unready {
		return false
	}
	for _, check := range d.Checks[key] {
		if kind := check.Probe.Target.Type; (kind == health.Node || kind == health.RemoteNode) && verdict(check.Probe) == health.Down {
			return false
		}
	}
	return true
}
