package plan

import (
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// overrule implements whenAllFail: Overrule. If all servers of a service are down, it marks as up
// those that fail only their health checks, because a broken check is the likelier cause.
func (e *evaluation) overrule(conditions map[netstate.DestinationKey]condition, statusOf func(health.Probe) health.Status) {
	overruled := map[netstate.ServiceKey][]netstate.DestinationKey{}
	for service := range e.desired.State.Services {
		if e.desired.Policy(service).Overrule {
			overruled[service] = nil
		}
	}
	if len(overruled) == 0 {
		return
	}
	for key, condition := range conditions {
		failing, overrules := overruled[key.Service]
		switch {
		case !overrules || e.desired.State.Destinations[key].Weight == 0:
		case condition != down:
			delete(overruled, key.Service)
		case e.failsOnlyUserChecks(key, statusOf):
			overruled[key.Service] = append(failing, key)
		}
	}
	for service, failing := range overruled {
		for _, key := range failing {
			conditions[key], e.kept[key] = up, Overruled
			e.later.Overruled[service] = struct{}{}
		}
	}
}

// failsOnlyUserChecks reports whether a down destination is ready and its node is up.
func (e *evaluation) failsOnlyUserChecks(key netstate.DestinationKey, statusOf func(health.Probe) health.Status) bool {
	_, followed := e.health.Peer[key]
	if _, unready := e.desired.Unready[key]; unready || followed {
		return false
	}
	for _, check := range e.desired.Checks[key] {
		if check.Probe.Target.Type.ChecksNode() && statusOf(check.Probe) == health.Down {
			return false
		}
	}
	return true
}

// keepSuspects marks as up the servers whose failures are all unconfirmed, if their service has no other.
//
// A new firewall rule can make the probes of all nodes fail while clients still get through. Removing the last
// servers would turn that into an outage, so they stay. The quorum has already been computed, so the service is
// still reported as failed.
func (e *evaluation) keepSuspects(conditions map[netstate.DestinationKey]condition) {
	if e.health.Unconfirmed == nil {
		return
	}
	served := map[netstate.ServiceKey]bool{}
	for key, condition := range conditions {
		served[key.Service] = served[key.Service] || e.counts(key, condition) && e.desired.State.Destinations[key].Weight > 0
	}
	for key, condition := range conditions {
		if condition == down && !served[key.Service] && e.passesWithout(key, e.health.Unconfirmed) {
			conditions[key], e.kept[key] = up, Suspect
		}
	}
}

// passesWithout reports whether a destination would be in service if some of its checks passed.
func (e *evaluation) passesWithout(key netstate.DestinationKey, ignored func(health.Probe) bool) bool {
	status, initiallyUp := e.healthOf(key, func(p health.Probe) health.Status {
		if ignored(p) {
			return health.Up
		}
		return e.health.Status(p)
	})
	// A node that has always dropped its probes has no check result, so its pods never reach the status Up.
	// They are in service because that check is InitiallyUp, which must therefore suffice here too.
	return status == health.Up || initiallyUp
}
