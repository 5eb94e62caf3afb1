package model

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// FloatingCheck is a health check that the user names for floating addresses.
type FloatingCheck struct {
	// Addr is the floating address whose trackers the check replaces. Without it, the check applies wherever
	// a host has no tracker, or one that cannot be converted.
	Addr netip.Addr
	// Port is a TCP port, or 0 for ICMP.
	Port int32
	// OnVIP means that the port is checked at the floating address instead of the host's own.
	OnVIP bool
}

// ParseCheck parses [ADDRESS=][vip:]PORT or [ADDRESS=]icmp.
func ParseCheck(text string) (check FloatingCheck, err error) {
	value := text
	if address, rest, found := strings.Cut(text, "="); found {
		value = rest
		check.Addr, _ = netip.ParseAddr(address)
		if !usable(check.Addr) {
			return FloatingCheck{}, fmt.Errorf("%q does not start with a global unicast address", text)
		}
	}
	if strings.EqualFold(value, "icmp") {
		return check, nil
	}
	value, check.OnVIP = strings.CutPrefix(strings.ToLower(value), "vip:")
	port, err := strconv.ParseUint(value, 10, 16)
	if err != nil || port == 0 {
		return FloatingCheck{}, fmt.Errorf("%q is neither [ADDRESS=][vip:]PORT, from 1 to 65535, nor [ADDRESS=]icmp", text)
	}
	check.Port = int32(port)
	return check, nil
}

func (c FloatingCheck) String() string {
	text := strconv.Itoa(int(c.Port))
	if c.Port == 0 {
		text = "icmp"
	}
	if c.OnVIP {
		text = "vip:" + text
	}
	if c.Addr.IsValid() {
		return c.Addr.String() + "=" + text
	}
	return text
}

// healthCheck returns the check with the timing of the first script that it replaces. Without one, it
// takes three seconds to fail, as VRRP does by default.
func (c FloatingCheck) healthCheck(replaced []Tracker) v1alpha1.HealthCheck {
	check := v1alpha1.HealthCheck{Interval: Seconds(1), RetryInterval: Seconds(1), Timeout: Seconds(1), FailureThreshold: 3}
	if i := slices.IndexFunc(replaced, func(t Tracker) bool { return t.Timing != nil }); i >= 0 {
		check = *replaced[i].Timing
	}
	check.Type = v1alpha1.HealthCheckTCP
	check.Port = c.Port
	if c.Port == 0 {
		check.Type = v1alpha1.HealthCheckICMP
	}
	if c.OnVIP {
		check.Type = v1alpha1.HealthCheckVIP
	}
	return check
}

// checksFor returns the entries of Options.Checks that apply to a floating address.
func (b *floatingBuilder) checksFor(vip netip.Addr, routers []router) []FloatingCheck {
	with := func(addr netip.Addr) []FloatingCheck {
		return slices.DeleteFunc(slices.Clone(b.Checks), func(c FloatingCheck) bool { return c.Addr != addr })
	}
	lacksCheck := func(r router) bool {
		return len(r.instance.Trackers) == 0 || slices.ContainsFunc(r.instance.Trackers, func(t Tracker) bool { return !b.convertible(r, t, vip) })
	}
	if own := with(vip); len(own) > 0 || !slices.ContainsFunc(routers, lacksCheck) {
		return own
	}
	return with(netip.Addr{})
}

// checkFlag returns the flag that replaces the unusable trackers of a floating address. It names the address if
// others may need another port, unless that would discard a usable script.
func (b *floatingBuilder) checkFlag(vip netip.Addr, r router) source.Flag {
	hasOthers := slices.ContainsFunc(b.floating, func(f Floating) bool { return f.Prefix.Addr() != vip && b.floats(f.Prefix.Addr()) })
	hasUsable := slices.ContainsFunc(r.instance.Trackers, func(t Tracker) bool { return b.convertible(r, t, vip) })
	if hasOthers && !hasUsable && !b.unknownMarks {
		return replacingFlag(vip)
	}
	return source.Flag{Name: "vrrp-check", Value: "vip:PORT"}
}

// replacingFlag returns the flag that replaces all trackers of a floating address.
func replacingFlag(vip netip.Addr) source.Flag {
	return source.Flag{Name: "vrrp-check", Value: vip.String() + "=vip:PORT"}
}

// reportUnusedFlags reports the hosts and checks that the output does not reflect, as after a typing error.
func (b *floatingBuilder) reportUnusedFlags(configs []*Config, servers []v1alpha1.VirtualServer) {
	if len(configs) == 0 {
		return
	}
	at := configs[0].Pos
	for _, check := range b.Checks {
		switch {
		case b.usedChecks[check]:
		case check.Addr.IsValid():
			b.Errorf(at, "--vrrp-check %s has no effect: %s is not a floating address", check, check.Addr)
		default:
			b.Warnf(at, "--vrrp-check %s has no effect: no floating address lacks a check; ADDRESS=%[1]s replaces an imported one", check)
		}
	}
	for _, host := range b.Hosts {
		listed := func(vs v1alpha1.VirtualServer) bool {
			return vs.Spec.Floating != nil &&
				slices.ContainsFunc(vs.Spec.RealServers, func(s v1alpha1.RealServer) bool { return s.Address == apiAddress(host.Addr) })
		}
		if host.Instance != "" && !slices.ContainsFunc(b.floating, func(f Floating) bool { return f.Instance.Name == host.Instance }) {
			b.Errorf(at, "--vrrp-host %s has no effect: there is no vrrp_instance %.60q with a floating address", host.Addr, host.Instance)
		} else if !slices.ContainsFunc(servers, listed) {
			b.Warnf(at, "--vrrp-host %s has no effect: no floating address of its family lacks a host", host.Addr)
		}
	}
}
