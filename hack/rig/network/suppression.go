package network

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// tunnelPort stands for the other leaves of an EVPN fabric. It exists while the LAN suppresses ARP.
const tunnelPort = "vtep"

// SuppressARP makes the LAN's bridge act as an EVPN leaf until Reset. It answers ARP for nodes and for the IPv4
// addresses that they announce, and floods no gratuitous ARP to them. It answers ARP and NDP for any host that is
// disconnected or has lost power, as if its port had stayed up. existing are the hosts that were added earlier.
func SuppressARP(ctx context.Context, existing ...Host) error {
	err := Batch(ctx, "ip", []string{
		// A bridge forgets its neighbors when it takes the MAC address of another port.
		"link set " + lanBridge + " address 52:54:00:11:ff:ff",
		"link add " + tunnelPort + " master " + lanBridge + " up type dummy",
		"link set " + tunnelPort + " type bridge_slave neigh_suppress on",
		"link set " + lanBridge + " arp on addrgenmode none",
	})
	err = errors.Join(err, Sysctl("", "net.ipv4.conf."+lanBridge+".arp_accept=1", "net.ipv6.conf."+lanBridge+".disable_ipv6=0"))
	for _, host := range existing {
		err = errors.Join(err, locate(host.Name, true))
	}
	return err
}

// SuppressesARP reports whether SuppressARP is in effect.
func SuppressesARP() bool { return tunnel() != nil }

// tunnel returns nil unless the LAN suppresses ARP.
func tunnel() netlink.Link {
	link, _ := netlink.LinkByName(tunnelPort)
	return link
}

func endSuppression(ctx context.Context) error {
	if tunnel() == nil {
		return nil
	}
	err := Batch(ctx, "ip", []string{"link del " + tunnelPort, "neigh flush nud all dev " + lanBridge, "link set " + lanBridge + " arp off"})
	return errors.Join(err, Sysctl("", "net.ipv6.conf."+lanBridge+".disable_ipv6=1"))
}

// locate points the bridge to a host's port, or keeps it answering for a host that is no longer connected.
func locate(host string, connected bool) error {
	remote := tunnel()
	if remote == nil {
		return nil
	}
	mac, addresses := identify(host)
	if mac == nil {
		return nil
	}
	away := []netlink.Neigh{{
		LinkIndex: remote.Attrs().Index, Family: unix.AF_BRIDGE, State: netlink.NUD_NOARP, Flags: netlink.NTF_MASTER, HardwareAddr: mac,
	}}
	var err error
	for _, address := range addresses {
		entry := netlink.Neigh{LinkIndex: remote.Attrs().MasterIndex, State: netlink.NUD_PERMANENT, IP: address.IP, HardwareAddr: mac}
		if address.IP.To4() != nil {
			err = errors.Join(err, netlink.NeighSet(&entry))
		} else {
			away = append(away, entry) // The bridge would neither answer nor flood solicitations for a connected node.
		}
	}
	for _, entry := range away {
		if connected {
			_ = netlink.NeighDel(&entry) // The host may not have been disconnected.
		} else {
			err = errors.Join(err, netlink.NeighSet(&entry))
		}
	}
	if !connected || err != nil {
		return err
	}
	// Unlike neigh_suppress, this also applies to requests from another such port.
	return eachPort(host, func(port netlink.Link) error { return netlink.LinkSetBrProxyArpWiFi(port, true) }, nodePort)
}

// identify returns the addresses of a host's eth0 without VIPs, or nothing if the host is off.
func identify(host string) (mac net.HardwareAddr, addresses []netlink.Addr) {
	_ = Do(host, func() error {
		link, err := netlink.LinkByName("eth0")
		if err == nil {
			mac = link.Attrs().HardwareAddr
			addresses, err = netlink.AddrList(link, netlink.FAMILY_ALL)
		}
		return err
	})
	return mac, slices.DeleteFunc(addresses, func(a netlink.Addr) bool {
		ones, bits := a.Mask.Size()
		return ones == bits || a.IP.To4() != nil && a.Flags&unix.IFA_F_SECONDARY != 0
	})
}
