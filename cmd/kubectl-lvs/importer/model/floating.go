package model

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Placeholders in Objects.Drafts. The API refuses them.
const (
	Unknown        = -1
	UnknownAddress = "ADDRESS"
)

// addFloating converts each VRRP address that is neither a virtual server's nor a gateway.
func (b *builder) addFloating(objects *Objects) {
	copies := map[netip.Addr][]Floating{}
	for _, f := range b.floating {
		switch addr := f.Prefix.Addr(); {
		case !usable(addr):
			b.Errorf(f.Pos, "%s is not imported: it is not a global unicast address", addr)
		case !b.gateways[addr]:
			copies[addr] = append(copies[addr], f)
			b.taken[addr] = unusedPorts(nil)
		}
	}
	for _, vip := range slices.SortedFunc(maps.Keys(copies), netip.Addr.Compare) {
		spec, complete := b.floatingSpec(copies[vip])
		if vs := *b.object(vip, "floating", spec); complete {
			objects.VirtualServers = append(objects.VirtualServers, vs)
		} else {
			objects.Drafts = append(objects.Drafts, vs)
		}
	}
}

// floatingSpec merges the hosts' definitions of one address.
func (b *builder) floatingSpec(copies []Floating) (spec v1alpha1.VirtualServerSpec, complete bool) {
	first := copies[0]
	vip := first.Prefix.Addr()
	var instances []*Instance
	for _, f := range copies {
		instances = append(instances, f.Instance)
	}
	routers := b.routers(vip, slices.Compact(instances))
	spec = v1alpha1.VirtualServerSpec{
		DirectorPoolName: b.Pool,
		Addresses:        []v1alpha1.IPAddress{apiAddress(vip)},
		Ports:            b.taken[vip],
		ForwardingMethod: v1alpha1.ForwardingMethodDR,
	}
	hasHosts := b.setHosts(first, routers, &spec)
	configured := slices.DeleteFunc(routers, func(r router) bool { return r.instance == nil })
	hasChecks := b.setFloatingChecks(configured, &spec)
	// Only the preferred host takes the address back from a healthy one.
	spec.Floating = &v1alpha1.Floating{Failback: b.failback(configured[0].instance)}
	b.Warnf(first.Pos, "the floating address forwards only TCP and UDP: "+
		"its use as a router or as a source address stops, as do protocols such as ESP and GRE")
	b.Warnf(first.Pos, "stop keepalived, and run `realserver run --vip %s` on each of its hosts that is not a director", vip)
	if first.Instance.NoAccept {
		b.Warnf(first.Pos, "no_accept drops connections to this address, but its VirtualServer forwards them; "+
			"remove the ports that must stay closed")
	}
	if b.unknownMarks {
		b.Warnf(first.Pos, "the VirtualServer is commented out, because the address may belong to a firewall mark")
	}
	return spec, hasHosts && hasChecks && !b.unknownMarks
}

func (b *builder) failback(instance *Instance) v1alpha1.Failback {
	if instance.Preemption.Policy == v1alpha1.PreemptNever {
		return v1alpha1.FailbackDisabled
	}
	if instance.Preemption.Delay != nil {
		b.Warnf(instance.Pos, "preempt_delay does not apply to a floating address; to delay failback, raise the check's successThreshold")
	}
	return v1alpha1.FailbackEnabled
}

// setHosts sets the real servers, and reports whether all their addresses and priorities are known.
func (b *builder) setHosts(f Floating, routers []router, spec *v1alpha1.VirtualServerSpec) bool {
	problem := ""
	for _, r := range routers {
		server := v1alpha1.RealServer{Address: apiAddress(r.addr), Weight: new(cmp.Or(r.priority, Unknown))}
		switch {
		case !r.addr.IsValid():
			server.Address = UnknownAddress
			problem = "the address of a host is unknown; name each host with --vrrp-host ADDRESS=FILE or --vrrp-host ADDRESS=PRIORITY"
		case r.priority == 0:
			problem = cmp.Or(problem, "the priority of a peer is unknown; import its file too, or add --vrrp-host "+r.addr.String()+"=PRIORITY")
		}
		if r.addr.IsValid() && !f.network().Contains(r.addr) {
			b.Warnf(f.Pos, "%s is outside the network of the floating address; directors must reach it without a router", r.addr)
		}
		spec.RealServers = append(spec.RealServers, server)
	}
	if len(routers) > MaxServers {
		problem = "it has too many hosts"
	}
	if problem != "" {
		b.Errorf(f.Pos, "the VirtualServer is commented out: %s", problem)
	}
	return problem == ""
}
