package model

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const addCheck = "add an entry to healthChecks, such as {type: TCP, port: 80} with the application's port"

// setFloatingChecks converts the hosts' trackers, and reports whether that gave a check.
func (b *builder) setFloatingChecks(routers []router, spec *v1alpha1.VirtualServerSpec) bool {
	var servers []Server
	var trackers []Tracker
	for _, r := range routers {
		servers = append(servers, Server{Checks: b.trackerChecks(r)})
		trackers = append(trackers, r.instance.Trackers...)
	}
	if len(trackers) > 0 && !slices.ContainsFunc(trackers, func(t Tracker) bool { return !t.Weighted }) {
		// With weights, keepalived keeps the address even if the script fails on all hosts.
		spec.WhenAllFail = v1alpha1.WhenAllFailOverrule
	}
	spec.HealthChecks = b.sharedChecks(servers, spec)
	if len(spec.HealthChecks) > 0 {
		return true
	}
	// A tracker that is not converted already has its error.
	if len(trackers) == 0 {
		b.Errorf(routers[0].instance.Pos, "the VirtualServer is commented out: a floating address needs a check; %s", addCheck)
	}
	spec.HealthChecks = []v1alpha1.HealthCheck{{Name: "tcp", Type: v1alpha1.HealthCheckTCP, Port: Unknown}}
	return false
}

func (b *builder) trackerChecks(r router) (checks []Check) {
	for _, t := range r.instance.Trackers {
		if t.Check == nil || !t.Target.IsLoopback() && t.Target != r.addr {
			b.Errorf(t.Pos, "%s is not imported: it is not a plain test of a URL or port of its own host; %s", t.Name, addCheck)
			continue
		}
		if t.Target.IsLoopback() {
			b.Warnf(t.Pos, "directors check port %d over the network, so it must also answer on the host's own address", t.Check.Port)
		}
		if t.Weighted {
			b.Warnf(t.Pos, "the script's weight is not imported: a host that fails the check loses the address to any healthy host")
		}
		checks = append(checks, Check{Pos: t.Pos, HealthCheck: *t.Check})
	}
	return checks
}

// reportElectionTrackers reports the trackers of the addresses that the directors' election moves.
func (b *builder) reportElectionTrackers(configs []*Config) {
	for _, c := range configs {
		for _, f := range c.Floating {
			if addr := f.Prefix.Addr(); !b.vips[addr] && !b.gateways[addr] {
				continue
			}
			for _, t := range f.Instance.Trackers {
				b.Errorf(t.Pos, "%s does not apply to virtual servers and gateways: applications do not affect the election; "+
					"make them real servers with `healthChecks`, or run `kubectl lvs handover`", t.Name)
			}
		}
	}
}
