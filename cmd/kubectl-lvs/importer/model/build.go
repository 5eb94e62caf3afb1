package model

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// Options are the facts that the files do not contain.
type Options struct {
	Namespace, Pool string
	Marks           Marks
	Hosts           []Host
	Checks          []FloatingCheck
}

// Objects are the result of an import. Pool is nil if nothing could be imported.
type Objects struct {
	Pool           *v1alpha1.DirectorPool
	VirtualServers []v1alpha1.VirtualServer
	// Drafts are floating addresses that lack a fact. Unknown and UnknownAddress stand for it.
	Drafts []v1alpha1.VirtualServer
	Chart  Chart
}

// state is what the conversions of virtual servers and of floating addresses share.
type state struct {
	Options
	source.Report
	vips     map[netip.Addr]bool
	floating []Floating
	hasVRRP  bool
	gateways map[netip.Addr]bool
	// vipNetworks holds the VIP of each virtual server, with the length of its network.
	vipNetworks []netip.Prefix
	// unknownMarks means that an address may have a virtual server that is not imported.
	unknownMarks bool
	// taken holds the ports that VirtualServers already use.
	taken map[netip.Addr][]v1alpha1.Port
}

// builder converts the virtual servers and the pool.
type builder struct{ *state }

// Build merges the configurations of a pool's directors. Where they disagree, the highest priority
// wins. The order of configs from different files does not matter.
func Build(configs []*Config, options Options, report source.Report) (Objects, error) {
	configs = slices.SortedStableFunc(slices.Values(configs), func(a, b *Config) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), a.Pos.Compare(b.Pos))
	})
	b := &builder{&state{
		Options: options, Report: report,
		vips: map[netip.Addr]bool{}, gateways: map[netip.Addr]bool{}, taken: map[netip.Addr][]v1alpha1.Port{},
	}}
	var services []Service
	entries := 0
	for _, c := range configs {
		entries += c.entries
		if entries > maxTotalEntries {
			return Objects{}, fmt.Errorf("%s: all directors together exceed the limit of %d real servers and checks", c.Pos.File, maxTotalEntries)
		}
		b.hasVRRP = b.hasVRRP || c.Priority != 0
		b.floating = append(b.floating, c.Floating...)
		services = append(services, b.resolveMarks(c.Services)...)
	}
	copies := map[Frontend][]Service{}
	for _, s := range services {
		b.vips[s.Addr] = true
		copies[s.Frontend] = append(copies[s.Frontend], s)
	}
	b.reportUnshared(configs)
	b.reportFixedAddresses(services)
	b.reportOtherNetworks(services)
	b.findVIPNetworks()
	b.floating = slices.DeleteFunc(b.floating, func(f Floating) bool { return b.vips[f.Prefix.Addr()] })
	var objects Objects
	for _, frontend := range slices.SortedFunc(maps.Keys(copies), lookupOrder) {
		if vs := b.merge(copies[frontend]); vs != nil {
			objects.VirtualServers = append(objects.VirtualServers, *vs)
		}
	}
	b.reportClosedPorts(services)
	b.reportElectionTrackers(configs)
	b.reportAPIServers(services)
	addFloating(b.state, configs, &objects)
	objects.Chart = b.chart(configs)
	var err error
	objects.Pool, err = b.pool(configs, slices.Concat(objects.VirtualServers, objects.Drafts), objects.Chart)
	return objects, err
}

// lookupOrder sorts the services of an address as IPVS matches them: marks, single ports, port 0.
func lookupOrder(a, b Frontend) int {
	return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(b.Mark, a.Mark),
		cmp.Compare(cmp.Or(a.Port, maxPort+1), cmp.Or(b.Port, maxPort+1)), cmp.Compare(a.Protocol, b.Protocol))
}

// resolveMarks replaces each marked service with one for each address of its mark.
func (b *builder) resolveMarks(services []Service) (resolved []Service) {
	for _, s := range services {
		if s.Mark == 0 {
			resolved = append(resolved, s)
			continue
		}
		addresses := b.Marks[s.Mark]
		if len(addresses) == 0 {
			b.unknownMarks = true
			b.Needf(s.Pos, source.Flag{Name: "fwmark", Value: fmt.Sprintf("%d=ADDRESS:PORT", s.Mark)},
				"firewall mark %d is not imported, because its addresses and ports are in the firewall; "+
					"name them with --fwmark %[1]d=ADDRESS:PORT", s.Mark)
		}
		if len(addresses) > 1 && s.Persistence > 0 {
			b.Warnf(s.Pos, "persistence applies to each address of firewall mark %d separately", s.Mark)
		}
		for addr := range addresses {
			s.Frontend = Frontend{Mark: s.Mark, Addr: addr}
			resolved = append(resolved, s)
		}
	}
	return resolved
}

// reportUnshared reports the services that not all VRRP routers have.
func (b *builder) reportUnshared(configs []*Config) {
	routers := slices.DeleteFunc(slices.Clone(configs), func(c *Config) bool { return c.Priority == 0 })
	count := map[Frontend]int{}
	for _, c := range routers {
		for _, s := range c.Services {
			count[s.Frontend]++
		}
	}
	for _, c := range routers {
		for _, s := range c.Services {
			if count[s.Frontend] < len(routers) {
				b.Warnf(s.Pos, "only some directors have this virtual server; all of them will have it")
			}
		}
	}
}

// reportFixedAddresses reports the VIPs that VRRP does not move, which can be a host's own address.
func (b *builder) reportFixedAddresses(services []Service) {
	floats := map[netip.Addr]bool{}
	for _, f := range b.floating {
		floats[f.Prefix.Addr()] = true
	}
	for _, s := range services {
		switch {
		case floats[s.Addr]:
		case b.hasVRRP:
			b.Warnf(s.Pos, "%s is in no virtual_ipaddress block; directors will announce it, so it must not be a host's own address", s.Addr)
		default:
			b.Warnf(s.Pos, "directors will announce the VIP, so it must not be a host's own address")
		}
	}
}

// reportClosedPorts warns once for each VIP. IPVS leaves other ports to the host's programs, but the guard drops them.
func (b *builder) reportClosedPorts(services []Service) {
	seen := map[netip.Addr]bool{}
	for _, s := range services {
		taken := b.taken[s.Addr]
		if !seen[s.Addr] && len(taken) > 0 && len(unusedPorts(taken)) > 0 {
			b.Warnf(s.Pos, "the VIP stops answering on all other ports and protocols; if clients reach a program of the host through it, "+
				"such as DNS or SSH, add a VirtualServer for that port")
		}
		seen[s.Addr] = true
	}
}

// merge converts the first definition of a service, and reports the others if they differ.
func (b *builder) merge(copies []Service) *v1alpha1.VirtualServer {
	first := copies[0]
	if !usable(first.Addr) {
		b.Errorf(first.Pos, "the virtual server is not imported: %s is not a global unicast address", first.Addr)
		return nil
	}
	ports, suffix := b.ports(first.Frontend)
	if len(ports) == 0 || len(ports) > maxRanges || slices.ContainsFunc(ports, func(p v1alpha1.Port) bool { return overlaps(b.taken[first.Addr], p) }) {
		b.Errorf(first.Pos, "the virtual server is not imported: a firewall mark has its port, or it needs more than %d port ranges", maxRanges)
		return nil
	}
	b.taken[first.Addr] = append(b.taken[first.Addr], ports...)
	spec := b.spec(first, ports)
	for _, other := range copies[1:] {
		if fields := differingFields(spec, b.spec(other, ports)); len(fields) > 0 {
			b.Acceptablef(other.Pos, "different-definitions",
				"this definition is not imported: it differs from %s in %s, and all directors share one", first.Pos, strings.Join(fields, ", "))
		}
	}
	b.chooseReturnPath(first.Pos, &spec)
	reportDifferences(b.Report, first.Pos, &spec)
	return b.object(first.Addr, suffix, spec)
}

func (o Options) object(vip netip.Addr, suffix string, spec v1alpha1.VirtualServerSpec) *v1alpha1.VirtualServer {
	return &v1alpha1.VirtualServer{
		APIVersion: v1alpha1.GroupVersion.String(), Kind: "VirtualServer",
		Namespace: o.Namespace, Name: "vip-" + hyphens.Replace(vip.String()) + "-" + strings.ToLower(suffix),
		Spec: spec,
	}
}

var hyphens = strings.NewReplacer(".", "-", ":", "-")

// ports returns the ports of a service, and the end of its name.
func (b *builder) ports(f Frontend) (ports []v1alpha1.Port, suffix string) {
	switch {
	case f.Mark != 0:
		return b.Marks[f.Mark][f.Addr], fmt.Sprintf("mark-%d", f.Mark)
	case f.Port == 0:
		return remainingPorts(f.Protocol, b.taken[f.Addr]), fmt.Sprintf("%s-all", f.Protocol)
	default:
		return []v1alpha1.Port{{Protocol: f.Protocol, Port: f.Port}}, fmt.Sprintf("%s-%d", f.Protocol, f.Port)
	}
}

// differingFields returns the JSON names of the fields in which two specs differ.
func differingFields(a, b v1alpha1.VirtualServerSpec) (names []string) {
	x, y := reflect.ValueOf(a), reflect.ValueOf(b)
	for i := range x.NumField() {
		if !reflect.DeepEqual(x.Field(i).Interface(), y.Field(i).Interface()) {
			name, _, _ := strings.Cut(x.Type().Field(i).Tag.Get("json"), ",")
			names = append(names, name)
		}
	}
	return names
}
