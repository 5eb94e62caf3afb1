package model

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const addCheck = "name the application's TCP port with --vrrp-check vip:PORT, or a port of the hosts' own addresses " +
	"with --vrrp-check PORT, or test only the host with --vrrp-check icmp"

// setFloatingChecks converts the hosts' trackers, and reports whether that or a flag gave a check.
func (b *floatingBuilder) setFloatingChecks(vip netip.Addr, routers []router, spec *v1alpha1.VirtualServerSpec) bool {
	flags := b.checksFor(vip, routers)
	var servers []Server
	var trackers, replaced []Tracker
	for _, r := range routers {
		checks, others := b.trackerChecks(vip, r, flags)
		servers = append(servers, Server{Checks: checks})
		trackers = append(trackers, r.instance.Trackers...)
		replaced = append(replaced, others...)
	}
	if len(trackers) > 0 && !slices.ContainsFunc(trackers, func(t Tracker) bool { return !t.Weighted }) {
		// With weights, keepalived keeps the address even if the script fails on all hosts.
		spec.WhenAllFail = v1alpha1.WhenAllFailOverrule
	}
	for _, flag := range flags {
		b.usedChecks[flag] = true
		if !flag.Addr.IsValid() && b.testsFloatingPort(trackers, flag.Port) {
			flag.OnVIP = true
		}
		check := Check{Pos: routers[0].instance.Pos, HealthCheck: flag.healthCheck(replaced)}
		b.reportCheckedAddress(check)
		for i := range servers {
			if !slices.ContainsFunc(servers[i].Checks, func(c Check) bool { return c.Type == check.Type && c.Port == check.Port }) {
				servers[i].Checks = append(servers[i].Checks, check)
			}
		}
	}
	spec.HealthChecks = checkMerger{b.Report}.sharedChecks(servers, spec)
	if len(spec.HealthChecks) > 0 {
		return true
	}
	// A tracker that is not converted already has its error.
	if len(replaced) == 0 {
		flag := replacingFlag(vip)
		if len(trackers) == 0 {
			flag = b.checkFlag(vip, routers[0])
		}
		b.Needf(routers[0].instance.Pos, flag,
			"the VirtualServer is commented out: a floating address needs a check that all hosts share; %s", addCheck)
	}
	spec.HealthChecks = []v1alpha1.HealthCheck{{Name: "tcp", Type: v1alpha1.HealthCheckTCP, Port: Unknown}}
	return false
}

// convertible reports whether a tracker of the host only tests a URL or port of that host, or of the VIP.
// A flag for the hosts' own addresses takes precedence over the latter, because a host that is a director cannot be checked at the VIP.
func (b *floatingBuilder) convertible(r router, t Tracker, vip netip.Addr) bool {
	prefersOwnAddress := slices.ContainsFunc(b.Checks, func(c FloatingCheck) bool { return !c.Addr.IsValid() && !c.OnVIP })
	checksVIP := t.Target == vip && !prefersOwnAddress
	isLocal := t.Target.IsLoopback() || t.Target == r.addr || checksVIP
	return t.Check != nil && isLocal
}

// trackerChecks returns the checks of a host, and the trackers that do not become checks.
func (b *floatingBuilder) trackerChecks(vip netip.Addr, r router, flags []FloatingCheck) (checks []Check, others []Tracker) {
	replacesAll := len(flags) > 0 && flags[0].Addr.IsValid()
	for _, t := range r.instance.Trackers {
		switch {
		case replacesAll, len(flags) > 0 && !b.convertible(r, t, vip):
			b.Warnf(t.Pos, "--vrrp-check replaces %s; anything else that it tests or does is lost", t.Name)
			others = append(others, t)
		case !b.convertible(r, t, vip):
			b.Needf(t.Pos, b.checkFlag(vip, r),
				"%s is not imported: it is not a plain test of a URL or port of its own host or floating address; %s", t.Name, addCheck)
			others = append(others, t)
			continue
		case t.Target == vip:
			checks = append(checks, b.vipCheck(t))
		default:
			if t.Target.IsLoopback() {
				b.Warnf(t.Pos, "directors check port %d over the network, so it must also answer on the host's own address", t.Check.Port)
			}
			checks = append(checks, Check{Pos: t.Pos, HealthCheck: *t.Check})
		}
		if t.Weighted {
			b.Warnf(t.Pos, "the script's weight is not imported: a host that fails the check loses the address to any healthy host")
		}
	}
	return checks, others
}

// reportElectionTrackers reports the trackers of the addresses that the directors' election moves.
func (b *builder) reportElectionTrackers(configs []*Config) {
	for _, c := range configs {
		for _, f := range c.Floating {
			if addr := f.Prefix.Addr(); !b.vips[addr] && !b.gateways[addr] {
				continue
			}
			for _, t := range f.Instance.Trackers {
				b.Acceptablef(t.Pos, "election-trackers",
					"%s does not apply to virtual servers and gateways: applications do not affect the election; "+
						"make them real servers with `healthChecks`, or run `kubectl lvs handover`", t.Name)
			}
		}
	}
}
