package network

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// With racks, Router is the leaf of the LAN, and Spine takes its place as the gateway of Far.
const (
	Spine      = "spine"
	SecondLeaf = "leaf2"
)

// Leaves are the routers of the racks.
var Leaves = [...]string{Router, SecondLeaf}

// InRack moves a host from the LAN to rack 0 or 1, whose leaf becomes its default gateway. The second
// rack has 192.168.13.0/24 and fd00:13::/64.
func (h Host) InRack(rack int) Host {
	number := fmt.Sprint(11 + 2*rack)
	h.SecondRack = rack == 1
	h.Addresses = []string{strings.Replace(h.Addresses[0], "11", number, 1), strings.Replace(h.Addresses[1], "11", number, 1)}
	h.Setup = []string{"route replace default via 192.168." + number + ".1", "route add default via fd00:" + number + "::1"}
	return h
}

// AddFabric adds Spine and SecondLeaf to the hosts of Outside. The link of rack N has 10.0.N.0/24 and
// fd00:0:N::/64, in which the spine has 1 and the leaf 2.
func AddFabric(ctx context.Context) error {
	forwarding := []string{"net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1"}
	err := Add(ctx,
		Host{Name: Spine, MAC: "52:54:00:12:00:01", Remote: true, Addresses: []string{"192.168.12.1/24", "fd00:12::1/64"}, Sysctls: forwarding},
		Host{Name: SecondLeaf, MAC: "52:54:00:13:00:01", SecondRack: true, Addresses: []string{"192.168.13.1/24", "fd00:13::1/64"}, Sysctls: forwarding},
	)
	err = errors.Join(err, Batch(ctx, "ip", []string{"link del eth1"}, "-n", Router))
	for rack, leaf := range Leaves {
		link := fmt.Sprint("fabric", rack)
		err = errors.Join(err, Batch(ctx, "ip", []string{fmt.Sprintf("link add %s netns %s type veth peer name %[1]s netns %[3]s", link, Spine, leaf)}))
		for end, host := range []string{Spine, leaf} {
			err = errors.Join(err, Batch(ctx, "ip", []string{
				"link set " + link + " up",
				fmt.Sprintf("address add 10.0.%d.%d/24 dev %s", rack, end+1, link),
				fmt.Sprintf("address add fd00:0:%d::%d/64 dev %s", rack, end+1, link),
			}, "-n", host))
		}
	}
	return err
}
