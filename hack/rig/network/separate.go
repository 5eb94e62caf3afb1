package network

import (
	"context"
	"errors"

	"github.com/vishvananda/netlink"
)

// SeparateLAN moves nodes to a LAN of their own, as the failed uplink of their switch does. They still reach each other,
// and keep their other networks. Only one group can be separated at a time.
func SeparateLAN(ctx context.Context, nodes ...string) (heal func() error, _ error) {
	return separate(ctx, nodes, nodePort)
}

// SeparateAll is SeparateLAN for all networks, like the failed uplink of a hypervisor.
func SeparateAll(ctx context.Context, nodes ...string) (heal func() error, _ error) {
	return separate(ctx, nodes, managementPort, nodePort, backPort)
}

func separate(ctx context.Context, nodes []string, prefixes ...string) (heal func() error, err error) {
	var islands []netlink.Link
	for _, prefix := range prefixes {
		island, err := addIsland(ctx, "island-"+prefix)
		if err != nil {
			return nil, err
		}
		islands = append(islands, island)
	}
	for i, island := range islands {
		for _, node := range nodes {
			attach := func(port netlink.Link) error { return netlink.LinkSetMaster(port, island) }
			err = errors.Join(err, eachPort(node, attach, prefixes[i]))
		}
	}
	for _, node := range nodes {
		err = errors.Join(err, locate(node, false))
	}
	return func() error { return rejoin(nodes, prefixes, islands) }, err
}

func addIsland(ctx context.Context, name string) (netlink.Link, error) {
	if err := Batch(ctx, "ip", []string{"link add " + name + " arp off up type bridge forward_delay 0 mcast_snooping 0"}); err != nil {
		return nil, err
	}
	return netlink.LinkByName(name)
}

func rejoin(nodes, prefixes []string, islands []netlink.Link) (err error) {
	for _, node := range nodes {
		err = errors.Join(err, eachPort(node, reconnect, prefixes...), locate(node, true))
	}
	for _, island := range islands {
		err = errors.Join(err, netlink.LinkDel(island))
	}
	return err
}
