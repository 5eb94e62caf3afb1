package netdev

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// Neighbors returns the MAC addresses of the valid entries in a link's neighbor tables. It sends no packet.
func (l *Links) Neighbors(ctx context.Context, link string) (map[netip.Addr]net.HardwareAddr, error) {
	dev, err := l.ByName(link)
	if err != nil {
		return nil, err
	}
	entries, err := l.neighborEntries(ctx, dev, netlink.FAMILY_ALL)
	macs := make(map[netip.Addr]net.HardwareAddr, len(entries))
	for i := range entries {
		if entries[i].State&(unix.NUD_INCOMPLETE|unix.NUD_FAILED) == 0 {
			macs[FromIP(entries[i].IP).Unmap()] = entries[i].HardwareAddr
		}
	}
	return macs, err
}

// Probe makes the kernel probe a neighbor, and returns the result of the previous probe, which may
// be old. False means that the neighbor did not reply for about three seconds (retrans_time_ms and
// ucast_solicit).
func (l *Links) Probe(ctx context.Context, link string, addr netip.Addr) (bool, error) {
	if err := ctx.Err(); err != nil {
		return true, err
	}
	dev, err := l.ByName(link)
	if err != nil {
		return true, err
	}
	entry, err := l.neighborEntry(ctx, dev, addr)
	if err != nil {
		return true, err
	}
	const busy = unix.NUD_PROBE | unix.NUD_INCOMPLETE | unix.NUD_PERMANENT | unix.NUD_NOARP
	if entry != nil && entry.State&busy != 0 {
		return true, nil
	}
	failed := entry != nil && entry.State&unix.NUD_FAILED != 0
	request := netlink.Neigh{LinkIndex: dev.Attrs().Index, IP: addr.AsSlice(), Flags: netlink.NTF_USE}
	if entry != nil && !failed {
		request = *entry
		request.State = netlink.NUD_PROBE
	}
	if err := l.ns.Route.NeighSet(&request); err != nil {
		return true, fmt.Errorf("probing %s on %s: %w", addr, link, err)
	}
	return !failed, nil
}

// neighborEntry returns the entry of addr, or nil.
func (l *Links) neighborEntry(ctx context.Context, link netlink.Link, addr netip.Addr) (*netlink.Neigh, error) {
	neighbors, err := l.neighborEntries(ctx, link, Family(addr))
	if err != nil {
		return nil, err
	}
	for i := range neighbors {
		if FromIP(neighbors[i].IP).Unmap() == addr {
			return &neighbors[i], nil
		}
	}
	return nil, nil
}

func (l *Links) neighborEntries(ctx context.Context, link netlink.Link, family int) ([]netlink.Neigh, error) {
	return netns.Dump(ctx, "listing the neighbors on "+link.Attrs().Name, func() ([]netlink.Neigh, error) {
		return l.ns.Route.NeighList(link.Attrs().Index, family)
	})
}
