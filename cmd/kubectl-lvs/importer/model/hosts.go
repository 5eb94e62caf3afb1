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
)

// Host names a VRRP host whose address or priority the files lack. Either Priority or File is set.
type Host struct {
	Addr     netip.Addr
	Priority int32
	File     string
}

// ParseHost parses ADDRESS=PRIORITY, or ADDRESS=FILE for one of files.
func ParseHost(text string, files []string) (Host, error) {
	address, value, _ := strings.Cut(text, "=")
	addr, _ := netip.ParseAddr(address)
	if !usable(addr) {
		return Host{}, fmt.Errorf("%q does not start with a global unicast address", text)
	}
	if priority, err := strconv.ParseUint(value, 10, 8); err == nil && priority > 0 {
		return Host{Addr: addr, Priority: int32(priority)}, nil
	}
	if value != "-" && slices.ContainsFunc(files, func(file string) bool { return samePath(file, value) }) {
		return Host{Addr: addr, File: value}, nil
	}
	return Host{}, fmt.Errorf("%q is neither ADDRESS=PRIORITY, from 1 to 255, nor ADDRESS=FILE with an imported file", text)
}

func samePath(a, b string) bool { return filepath.Clean(a) == filepath.Clean(b) }

// router is a host of a floating address. Fields that the input does not reveal are zero.
type router struct {
	addr     netip.Addr
	priority int32
	instance *Instance
}

// routers returns the hosts of a floating address by descending priority. There are at least two.
func (b *builder) routers(vip netip.Addr, instances []*Instance) (routers []router) {
	known := b.knownHosts(vip, instances)
	free := maps.Clone(known)
	for _, instance := range instances {
		r := router{priority: instance.Priority, instance: instance}
		addr := ownAddress(instance, known)
		if _, ok := free[addr]; ok {
			r.addr = addr
			delete(free, addr)
		}
		routers = append(routers, r)
	}
	for _, addr := range slices.SortedFunc(maps.Keys(free), netip.Addr.Compare) {
		priority := free[addr].Priority
		if i := slices.IndexFunc(routers, func(r router) bool { return !r.addr.IsValid() && r.priority == priority }); i >= 0 {
			routers[i].addr = addr
		} else {
			routers = append(routers, router{addr: addr, priority: priority})
		}
	}
	if len(routers) == 1 {
		routers = append(routers, router{})
	}
	slices.SortStableFunc(routers, func(x, y router) int {
		return cmp.Or(cmp.Compare(y.priority, x.priority), x.addr.Compare(y.addr))
	})
	return routers
}

// knownHosts returns the addresses from the files and flags that can be real servers of vip.
func (b *builder) knownHosts(vip netip.Addr, instances []*Instance) map[netip.Addr]Host {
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
		if _, listed := known[host.Addr]; listed || !complete {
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
