package model

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// Host names a VRRP host whose address or priority the files lack. Either Priority or File is set.
type Host struct {
	Addr     netip.Addr
	Priority int32
	File     string
	// Instance restricts Priority to the VRRP instance of that name.
	Instance string
}

// ParseHost parses ADDRESS=PRIORITY[@INSTANCE], or ADDRESS=FILE for one of files.
func ParseHost(text string, files []string) (Host, error) {
	address, value, _ := strings.Cut(text, "=")
	addr, _ := netip.ParseAddr(address)
	if !usable(addr) {
		return Host{}, fmt.Errorf("%q does not start with a global unicast address", text)
	}
	number, instance, _ := strings.Cut(value, "@")
	if priority, err := strconv.ParseUint(number, 10, 8); err == nil && priority > 0 {
		return Host{Addr: addr, Priority: int32(priority), Instance: instance}, nil
	}
	if value != "-" && slices.ContainsFunc(files, func(file string) bool { return samePath(file, value) }) {
		return Host{Addr: addr, File: value}, nil
	}
	return Host{}, fmt.Errorf("%q is neither ADDRESS=PRIORITY[@INSTANCE], from 1 to 255, nor ADDRESS=FILE with an imported file", text)
}

func samePath(a, b string) bool { return filepath.Clean(a) == filepath.Clean(b) }

// router is a host of a floating address. Fields that the input does not reveal are zero.
type router struct {
	addr     netip.Addr
	priority int32
	instance *Instance
}

// findMixedPriorities finds the hosts for which one priority in a flag cannot be right for all instances.
func (b *floatingBuilder) findMixedPriorities(configs []*Config) {
	if slices.ContainsFunc(b.Hosts, func(h Host) bool { return h.Instance != "" }) {
		return
	}
	for _, c := range configs {
		own := slices.DeleteFunc(slices.Clone(c.Floating), func(f Floating) bool { return !b.floats(f.Prefix.Addr()) })
		mixed := slices.ContainsFunc(own, func(f Floating) bool { return f.Instance.Priority != own[0].Instance.Priority })
		for _, f := range own {
			b.mixed[f.Instance] = mixed
		}
	}
}

// routers returns the hosts of a floating address, the preferred one first. There are at least two.
func (b *floatingBuilder) routers(vip netip.Addr, instances []*Instance) (routers []router) {
	known := b.knownHosts(vip, instances)
	free := maps.Clone(known)
	for _, instance := range instances {
		r := router{priority: instance.Priority, instance: instance}
		addr := ownAddress(instance, known)
		if _, ok := free[addr]; ok {
			r.addr = addr
			delete(free, addr)
			if flag := known[addr].Priority; flag != 0 && flag != r.priority {
				b.Warnf(instance.Pos, "%s keeps the priority %d of its file instead of the %d of --vrrp-host", addr, r.priority, flag)
			}
		}
		routers = append(routers, r)
	}
	for _, addr := range slices.SortedFunc(maps.Keys(free), netip.Addr.Compare) {
		priority := free[addr].Priority
		if priority != 0 && b.mixed[instances[0]] {
			b.Warnf(instances[0].Pos, "the instances have different priorities, but --vrrp-host gives each host one; "+
				"import the other hosts' files, or use ADDRESS=PRIORITY@INSTANCE")
		}
		identifies := func(r router) bool { return !r.addr.IsValid() && r.priority == priority && !b.mixed[r.instance] }
		if i := slices.IndexFunc(routers, identifies); i >= 0 {
			routers[i].addr = addr
		} else {
			routers = append(routers, router{addr: addr, priority: priority})
		}
	}
	if len(routers) == 1 {
		routers = append(routers, router{})
	}
	slices.SortStableFunc(routers, func(x, y router) int {
		// Among equals, the MASTER starts first. Otherwise VRRP prefers the highest address.
		return cmp.Or(cmp.Compare(y.priority, x.priority), cmp.Compare(y.initialState(), x.initialState()), y.addr.Compare(x.addr))
	})
	return routers
}

// initialState is highest for a MASTER, and lowest for a BACKUP. A host without a file may be either.
func (r router) initialState() int {
	switch {
	case r.instance == nil:
		return 0
	case r.instance.Master:
		return 1
	}
	return -1
}

// knownHosts returns the addresses from the files and flags that can be real servers of vip.
func (b *floatingBuilder) knownHosts(vip netip.Addr, instances []*Instance) map[netip.Addr]Host {
	known := map[netip.Addr]Host{}
	eligible := func(addr netip.Addr) bool {
		return usable(addr) && addr.Is4() == vip.Is4() && len(b.taken[addr]) == 0 && !b.gateways[addr]
	}
	// If the files name all hosts, any other flag is meant for another instance.
	complete := true
	for _, instance := range instances {
		complete = complete && eligible(instance.Source) && len(instance.Peers) > 0
		known[instance.Source] = Host{}
		for _, peer := range instance.Peers {
			known[peer] = Host{}
		}
	}
	for _, host := range b.Hosts {
		other, listed := known[host.Addr]
		named := slices.ContainsFunc(instances, func(i *Instance) bool { return i.Name == host.Instance })
		if (listed || !complete) && (host.Instance == "" && other.Instance == "" || host.Instance != "" && named) {
			known[host.Addr] = host
		}
	}
	maps.DeleteFunc(known, func(addr netip.Addr, _ Host) bool { return !eligible(addr) })
	return known
}

// ownAddress returns the source address of an instance, or else the address given for its file, or
// else the only host that is not its peer.
func ownAddress(instance *Instance, known map[netip.Addr]Host) netip.Addr {
	if _, ok := known[instance.Source]; ok {
		return instance.Source
	}
	var others []netip.Addr
	for _, addr := range slices.SortedFunc(maps.Keys(known), netip.Addr.Compare) {
		if samePath(known[addr].File, instance.File) {
			return addr
		}
		if !slices.Contains(instance.Peers, addr) {
			others = append(others, addr)
		}
	}
	if len(others) == 1 && len(known) > 1 {
		return others[0]
	}
	return netip.Addr{}
}

// hostsFlag returns the flag that supplies all missing addresses and priorities of a floating address.
func (b *floatingBuilder) hostsFlag(f Floating, routers []router) source.Flag {
	address := UnknownAddress
	if f.Prefix.Addr().Is6() {
		address = "IPV6_" + UnknownAddress
	}
	scope := ""
	if b.mixed[f.Instance] {
		scope = "@" + f.Instance.Name
	}
	var hosts []string
	for _, r := range routers {
		switch {
		case r.addr.IsValid() && r.priority != 0:
		case r.addr.IsValid():
			hosts = append(hosts, r.addr.String()+"=PRIORITY"+scope)
		case r.instance == nil:
			hosts = append(hosts, address+"=PRIORITY"+scope)
		case r.hasOwnFile(routers):
			hosts = append(hosts, address+"="+r.instance.File)
		default:
			hosts = append(hosts, fmt.Sprintf("%s=%d%s", address, r.priority, scope))
		}
	}
	return source.Flag{Name: "vrrp-host", Value: strings.Join(hosts, ",")}
}

// hasOwnFile reports whether the name of a file identifies the host.
func (r router) hasOwnFile(routers []router) bool {
	sharesFile := func(other router) bool {
		return other.instance != nil && other.instance != r.instance && other.instance.File == r.instance.File
	}
	return r.instance.File != source.Stdin && !slices.ContainsFunc(routers, sharesFile)
}
