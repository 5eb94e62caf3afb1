package netdev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Networks returns the networks on which the node can speak ARP or NDP, sorted by interface. Of
// several addresses in one network it returns the lowest. It omits link-local networks.
func (l *Links) Networks(ctx context.Context) (netstate.Networks, error) {
	addresses, err := l.NodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	var all netstate.Networks
	for index, own := range addresses.Own {
		own = slices.DeleteFunc(own, func(p netip.Prefix) bool { return p.IsSingleIP() || !p.Addr().IsGlobalUnicast() })
		if len(own) == 0 {
			continue
		}
		link, err := l.ns.Route.LinkByIndex(index)
		if _, deleted := errors.AsType[netlink.LinkNotFoundError](err); deleted {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading interface %d: %w", index, err)
		}
		if attrs := link.Attrs(); attrs.EncapType == "ether" && attrs.RawFlags&unix.IFF_NOARP == 0 {
			for _, prefix := range own {
				all = append(all, netstate.Network{Link: attrs.Name, Address: prefix})
			}
		}
	}
	slices.SortFunc(all, func(a, b netstate.Network) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), ComparePrefixes(a.Address, b.Address))
	})
	return slices.CompactFunc(all, func(a, b netstate.Network) bool { return a.Link == b.Link && a.Address.Masked() == b.Address.Masked() }), nil
}
