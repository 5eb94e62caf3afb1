// Package loopback sets up a host or a pod as a real server for direct routing: it puts the VIPs on
// lo and keeps the kernel from answering ARP for them. Start with RealServer.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

const loopback = "lo"

// RealServer manages the VIPs and ARP settings of one network namespace. IPv6 needs no settings,
// because Linux ignores neighbor solicitations for addresses on lo. It is not safe for concurrent
// use.
type RealServer struct {
	ns      *netns.Namespace
	links   *netdev.Links
	sysctls sysctl.Tree
}

// NewRealServer opens a namespace without changing it.
func NewRealServer(opts netns.Options) (*RealServer, error) {
	ns, err := netns.Open(opts)
	if err != nil {
		return nil, err
	}
	sysctls := sysctl.Tree{Root: ns.Sysctls, Record: undo.New(ns.StateDir, undo.RealServer)}
	return &RealServer{ns: ns, links: netdev.New(ns, nil), sysctls: sysctls}, nil
}

// Close releases the sockets. Kernel state is not affected.
func (r *RealServer) Close() error { return r.ns.Close() }

// Prepare raises arp_ignore to 1 and arp_announce to 2 on lo and all, adds the VIPs to lo, and
// removes those that it added earlier and that are no longer listed. An IPv4 VIP gets the first
// free label lo:N. A VIP that another program added is used but never removed. Prepare is
// idempotent, and continues after a VIP fails.
func (r *RealServer) Prepare(ctx context.Context, vips []netip.Addr) error {
	// Settings come first: answering ARP for a VIP would take clients away from the director.
	if err := r.ns.Run(ctx, r.sysctls.PrepareRealServer); err != nil {
		return err
	}
	var errs []error
	for _, vip := range vips {
		if err := r.add(ctx, vip); err != nil {
			errs = append(errs, fmt.Errorf("adding %s to %s: %w", vip, loopback, err))
		}
	}
	ours, err := r.VIPs()
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	for _, vip := range ours {
		if slices.Contains(vips, vip) {
			continue
		}
		if err := r.remove(ctx, vip); err != nil {
			errs = append(errs, fmt.Errorf("removing %s from %s: %w", vip, loopback, err))
		}
	}
	return errors.Join(errs...)
}

// VIPs returns the VIPs that Prepare added, according to the record.
func (r *RealServer) VIPs() ([]netip.Addr, error) {
	file, err := r.sysctls.Record.Read()
	return file.Addresses, err
}

// Restore removes the VIPs that Prepare added. It then restores the settings that still have the
// values that were set here.
func (r *RealServer) Restore(ctx context.Context) error {
	ours, err := r.VIPs()
	if err != nil {
		return err
	}
	for _, vip := range ours {
		if err := r.remove(ctx, vip); err != nil {
			// With its original settings, the host would answer ARP for this VIP, and take clients away from the
			// director. The settings therefore stay until every VIP is gone.
			return fmt.Errorf("removing %s from %s: %w", vip, loopback, err)
		}
	}
	if err := r.ns.Run(ctx, r.sysctls.Restore); err != nil {
		return err
	}
	return r.sysctls.Record.Remove()
}

func (r *RealServer) add(ctx context.Context, vip netip.Addr) error {
	link, addrs, err := r.readLoopback(ctx)
	if err != nil {
		return err
	}
	if link.Attrs().Flags&unix.IFF_UP == 0 {
		if err := r.ns.Route.LinkSetUp(link); err != nil {
			return fmt.Errorf("bringing the interface up: %w", err)
		}
	}
	labels := map[string]bool{}
	for _, a := range addrs {
		labels[a.Label] = true
		if netdev.FromIP(a.IP).Unmap() == vip {
			return nil
		}
	}
	// Record first: a recorded address that does not exist is harmless.
	err = r.sysctls.Record.Update(func(file *undo.File) bool {
		if slices.Contains(file.Addresses, vip) {
			return false
		}
		file.Addresses = append(file.Addresses, vip)
		slices.SortFunc(file.Addresses, netip.Addr.Compare)
		return true
	})
	if err != nil {
		return err
	}
	address := realServerAddress(vip)
	if vip.Is4() {
		address.Label = freeLabel(labels)
	}
	if err := r.ns.Route.AddrAdd(link, address); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}

func (r *RealServer) remove(ctx context.Context, vip netip.Addr) error {
	link, addrs, err := r.readLoopback(ctx)
	if err != nil {
		return err
	}
	for _, a := range addrs {
		ones, bits := a.Mask.Size()
		if netdev.FromIP(a.IP).Unmap() != vip || ones != bits {
			continue
		}
		// Delete the address as listed, because the kernel rejects a different label.
		if err := r.ns.Route.AddrDel(link, &a); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return err
		}
	}
	return r.sysctls.Record.Update(func(file *undo.File) bool {
		before := len(file.Addresses)
		file.Addresses = slices.DeleteFunc(file.Addresses, func(a netip.Addr) bool { return a == vip })
		return len(file.Addresses) != before
	})
}

func (r *RealServer) readLoopback(ctx context.Context) (netlink.Link, []netlink.Addr, error) {
	link, err := r.links.ByName(loopback)
	if err != nil {
		return nil, nil, err
	}
	addrs, err := r.links.ListAddresses(ctx, link)
	return link, addrs, err
}

// realServerAddress returns a VIP in netlink form. An IPv6 VIP is deprecated, so that the host
// never chooses it as a source address.
func realServerAddress(vip netip.Addr) *netlink.Addr {
	address := &netlink.Addr{IPNet: netdev.HostNet(vip)}
	if vip.Is6() {
		address.Flags = unix.IFA_F_NODAD
		address.PreferedLft, address.ValidLft = 0, netdev.ForeverLifetime
	} else {
		address.Scope = unix.RT_SCOPE_HOST // Talos would take a global address for the node's.
	}
	return address
}

// freeLabel returns the first unused label lo:N.
func freeLabel(used map[string]bool) string {
	for n := 0; ; n++ {
		if label := loopback + ":" + strconv.Itoa(n); !used[label] {
			return label
		}
	}
}

// Setting is the value of net.ipv4.conf.LINK.NAME.
type Setting struct {
	// Link is an interface name or "all".
	Link string
	// Name is sysctl.ARPIgnore or sysctl.ARPAnnounce.
	Name  string
	Value int
}

// Path returns the setting's path below /proc/sys/net.
func (s Setting) Path() string { return sysctl.ConfPath(s.Link, s.Name) }

// HostAddress is an address of an interface.
type HostAddress struct {
	Addr netip.Addr
	Link string
	// Label is Link or a custom label such as lo:0 for IPv4, and empty for IPv6.
	Label string
}

// RealServerState is a snapshot of a real server's namespace.
type RealServerState struct {
	// Addresses are those of all interfaces.
	Addresses []HostAddress
	// Settings are the ARP settings of each interface and of "all", sorted by interface name.
	Settings []Setting
	// Recorded are the VIPs that Prepare added.
	Recorded []netip.Addr
	// Found are the original values of the settings, by path. It is empty before the first setup.
	Found map[string]string
}

// Observe reads the state of the namespace and the record.
func (r *RealServer) Observe(ctx context.Context) (RealServerState, error) {
	var state RealServerState
	file, err := r.sysctls.Record.Read()
	if err != nil {
		return state, err
	}
	state.Recorded = file.Addresses
	state.Found = make(map[string]string, len(file.Settings))
	for name, s := range file.Settings {
		state.Found[name] = s.Found
	}
	err = r.ns.Run(ctx, func() error {
		var err error
		state.Settings, err = readARP(r.sysctls)
		return err
	})
	if err != nil {
		return state, err
	}
	state.Addresses, err = r.addresses(ctx)
	return state, err
}

// Configure applies settings. It first records all their original values, even those that are
// already correct, so that Restore has them if they drift later. Values in an existing record stay.
func (r *RealServer) Configure(ctx context.Context, settings []Setting) error {
	return r.ns.Run(ctx, func() error {
		for _, s := range settings {
			found, err := r.sysctls.Read(s.Path())
			if err != nil {
				return err
			}
			if err := r.sysctls.Record.Add(s.Path(), found, strconv.Itoa(s.Value)); err != nil {
				return err
			}
		}
		for _, s := range settings {
			if err := r.sysctls.Set(s.Path(), strconv.Itoa(s.Value)); err != nil {
				return err
			}
		}
		return nil
	})
}

// readARP reads the ARP settings of all interfaces, and skips any that disappear meanwhile.
func readARP(s sysctl.Tree) ([]Setting, error) {
	links, err := os.ReadDir(filepath.Join(s.Root, "ipv4/conf"))
	if err != nil {
		return nil, err
	}
	var settings []Setting
	for _, link := range links {
		if link.Name() == "default" {
			continue
		}
		for _, name := range []string{sysctl.ARPIgnore, sysctl.ARPAnnounce} {
			setting := Setting{Link: link.Name(), Name: name}
			setting.Value, err = s.ReadInt(setting.Path())
			if errors.Is(err, fs.ErrNotExist) && link.Name() != loopback && link.Name() != "all" {
				continue
			}
			if err != nil {
				return nil, err
			}
			settings = append(settings, setting)
		}
	}
	return settings, nil
}

func (r *RealServer) addresses(ctx context.Context) ([]HostAddress, error) {
	links, err := netns.Dump(ctx, "listing interfaces", r.ns.Route.LinkList)
	if err != nil {
		return nil, err
	}
	names := make(map[int]string, len(links))
	for _, link := range links {
		names[link.Attrs().Index] = link.Attrs().Name
	}
	listed, err := r.links.ListAddresses(ctx, nil)
	if err != nil {
		return nil, err
	}
	addresses := make([]HostAddress, 0, len(listed))
	for _, a := range listed {
		addresses = append(addresses, HostAddress{Addr: netdev.FromIP(a.IP).Unmap(), Link: names[a.LinkIndex], Label: a.Label})
	}
	slices.SortFunc(addresses, func(a, b HostAddress) int { return a.Addr.Compare(b.Addr) })
	return addresses, nil
}
