package network

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/vishvananda/netlink"
)

// Partition is a kind of network failure. Partitions are made on the bridges, so the host sees
// nothing but silence unless stated otherwise.
type Partition string

// The partitions.
const (
	// API drops IP traffic between a node and the API server. ARP still passes.
	API Partition = "api"
	// Peers drops all traffic between a node and the other nodes, on both networks.
	Peers Partition = "peers"
	// Servers drops all traffic between a node and the real servers on the LAN.
	Servers Partition = "servers"
	// Gossip drops a node's gossip and nothing else, as a firewall would.
	Gossip Partition = "gossip"
	// Inbound and Outbound drop one direction of a host's traffic on the LAN.
	Inbound  Partition = "inbound"
	Outbound Partition = "outbound"
	// LAN disconnects eth0 without a loss of carrier.
	LAN Partition = "lan"
	// Cable unplugs eth0. The host sees the loss of carrier.
	Cable Partition = "cable"
	// All disconnects all interfaces without a loss of carrier.
	All Partition = "all"
)

// Cut adds a partition to those that a host already has.
func Cut(ctx context.Context, host string, partition Partition) error {
	switch partition {
	case LAN:
		return errors.Join(eachPort(host, netlink.LinkSetNoMaster, hostPort, nodePort), locate(host, false))
	case Cable:
		return eachPort(host, netlink.LinkSetDown, hostPort, nodePort, trunkPort)
	case All:
		// Management goes first, or the node could renew a Lease after its last heartbeat.
		return errors.Join(eachPort(host, netlink.LinkSetNoMaster, managementPort, hostPort, nodePort, backPort), locate(host, false))
	case API, Peers, Servers, Gossip, Inbound, Outbound:
		if err := os.WriteFile(filterMarker(host), nil, 0o644); err != nil {
			return err
		}
		_, err := Run(ctx, "", filterRules(host, partition), "nft", "-f", "-")
		return err
	}
	return fmt.Errorf("unknown partition %q", partition)
}

// Heal removes all partitions of a host.
func Heal(host string) error {
	return errors.Join(removeFilter(host), eachPort(host, netlink.LinkSetUp, trunkPort),
		eachPort(host, reconnect, hostPort, nodePort, backPort, managementPort), locate(host, true))
}

// reconnect attaches a port to the bridge on which it was created.
func reconnect(port netlink.Link) error {
	bridge, err := netlink.LinkByName(port.Attrs().Alias)
	if err != nil {
		return fmt.Errorf("finding the bridge of %s: %w", port.Attrs().Name, err)
	}
	return errors.Join(netlink.LinkSetMaster(port, bridge), netlink.LinkSetUp(port))
}

func eachPort(host string, change func(netlink.Link) error, prefixes ...string) error {
	links, err := ports(host, prefixes...)
	for _, link := range links {
		err = errors.Join(err, change(link))
	}
	return err
}

// filterMarker exists while a host has an nftables table on the bridges. It saves starting nft,
// which is slow under emulation, for each host that has none.
func filterMarker(host string) string { return filepath.Join(StateDir(host), "filtered") }

func removeFilter(host string) error {
	if os.Remove(filterMarker(host)) != nil {
		return nil
	}
	_, err := Run(context.Background(), "", "", "nft", "delete", "table", "bridge", "cut-"+host)
	return err
}

// filterRules returns an nftables script that adds a partition to the host's table.
func filterRules(host string, partition Partition) string {
	own := fmt.Sprintf("{ %q, %q }", nodePort+host, managementPort+host)
	var rules []string
	for _, direction := range [][2]string{{"iifname", "oifname"}, {"oifname", "iifname"}} {
		drop := func(match string) { rules = append(rules, direction[0]+" "+own+" "+match+" drop") }
		switch partition {
		case API:
			drop(fmt.Sprintf("%s %q ether type { ip, ip6 }", direction[1], uplink))
		case Peers:
			drop(fmt.Sprintf("%s %q", direction[1], nodePort+"*"))
			drop(fmt.Sprintf("%s %q", direction[1], managementPort+"*"))
		case Servers:
			drop(fmt.Sprintf("%s %q", direction[1], hostPort+"rs*"))
		case Inbound, Outbound:
			if (partition == Outbound) == (direction[0] == "iifname") {
				rules = append(rules, fmt.Sprintf("%s { %q, %q } drop", direction[0], nodePort+host, hostPort+host))
			}
		default:
			drop("meta l4proto { tcp, udp } th dport 7956")
		}
	}
	return fmt.Sprintf("table bridge cut-%s {\nchain forward {\ntype filter hook forward priority 0\n%s\n}\n}\n", host, strings.Join(rules, "\n"))
}
