//go:build rig

package rig

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ownPort is the port of a server that belongs to the node, such as sshd.
const ownPort = "22"

// managedNode is a node whose eth0 belongs to a network daemon.
type managedNode struct {
	*rigtest.Node
	systemd *rigtest.Systemd
}

// view returns sorted lines that describe the node's network as its other programs and its clients see it. The
// node's number is replaced by N, so that two nodes can have the same view.
func (n managedNode) view(t *testing.T) []string {
	t.Helper()
	lines := slices.Concat(n.addressesAndRoutes(t), n.listedVIPs(t), n.resolvedNames(t), n.reachability(t))
	number := netip.MustParseAddr(n.IP()).As4()[3]
	// In an address that is derived from the MAC address, the number is hexadecimal.
	pattern := regexp.MustCompile(fmt.Sprintf(`([.:])%d\b|(fe11:)%[1]x\b`, number))
	for i, line := range lines {
		lines[i] = pattern.ReplaceAllString(line, "${1}${2}N")
	}
	slices.Sort(lines)
	return lines
}

func (n managedNode) addressesAndRoutes(t *testing.T) (lines []string) {
	t.Helper()
	var handle *netlink.Handle
	rigtest.Must(t, network.Do(n.Name, func() (err error) {
		handle, err = netlink.NewHandle(unix.NETLINK_ROUTE)
		return err
	}))
	defer handle.Close()
	// A dump fails if the table changes meanwhile.
	rigtest.Eventually(t, 10*time.Second, func() (err error) {
		lines, err = dumpAddressesAndRoutes(handle)
		return err
	})
	return lines
}

func dumpAddressesAndRoutes(handle *netlink.Handle) (lines []string, err error) {
	links, err := handle.LinkList()
	if err != nil {
		return nil, err
	}
	names := map[int]string{}
	for _, link := range links {
		names[link.Attrs().Index] = link.Attrs().Name
	}
	addresses, err := handle.AddrList(nil, netlink.FAMILY_ALL)
	for _, address := range addresses {
		if link := names[address.LinkIndex]; selectable(address, link) {
			lines = append(lines, fmt.Sprintf("address %s dev %s", address.IPNet, link))
		}
	}
	if err != nil {
		return nil, err
	}
	routes, err := handle.RouteList(nil, netlink.FAMILY_ALL)
	for _, route := range routes {
		if link := names[route.LinkIndex]; !operatorsRoute(route, link) {
			lines = append(lines, fmt.Sprintf("route %s via %s dev %s src %s metric %d", route.Dst, route.Gw, link, route.Src, route.Priority))
		}
	}
	return lines, err
}

// selectable reports whether a program could take an address for the node's. Flannel and the kubelet choose among
// all addresses of the default route's interface. Others choose among the global addresses of all interfaces.
func selectable(address netlink.Addr, link string) bool {
	// Linux derives the scope of an IPv6 address from its prefix, so a director can only deprecate its VIPs.
	hiddenVIP := link == netstate.DummyLink && address.IP.To4() == nil && address.Flags&unix.IFA_F_DEPRECATED != 0
	return link == "eth0" || address.Scope == unix.RT_SCOPE_UNIVERSE && !hiddenVIP
}

// operatorsRoute reports whether a route of the main table leads only to delivery addresses or to the operator's devices.
func operatorsRoute(route netlink.Route, link string) bool {
	destination := netip.MustParsePrefix(route.Dst.String())
	for _, deliveries := range netstate.DeliveryNetworks() {
		if deliveries.Contains(destination.Addr()) {
			return true
		}
	}
	ownLink := slices.Contains([]string{netstate.DummyLink, netstate.OwnPodsLink, netstate.OwnPodsEnd}, link)
	return ownLink && (destination.IsSingleIP() || destination.Addr().IsLinkLocalUnicast())
}

// listedVIPs has the VIPs that `hostname -I` prints. That command ignores the scope of an address.
func (n managedNode) listedVIPs(t *testing.T) (lines []string) {
	t.Helper()
	out, err := n.systemd.Run(t.Context(), "hostname -I")
	if err != nil {
		return []string{"hostname fails"}
	}
	for address := range strings.FieldsSeq(out) {
		if slices.Contains(managedVIPs, address) {
			lines = append(lines, "hostname -I prints the VIP "+address)
		}
	}
	return lines
}

// resolvedNames has the first address that getaddrinfo returns for the node's name, and any VIP among the others.
func (n managedNode) resolvedNames(t *testing.T) (lines []string) {
	t.Helper()
	for _, database := range []string{"ahosts", "ahostsv4", "ahostsv6"} {
		out, err := n.systemd.Run(t.Context(), "getent "+database+" "+n.Name)
		if err != nil {
			lines = append(lines, database+" fails")
			continue
		}
		results := strings.Fields(out)
		lines = append(lines, database+" begins with "+results[0])
		for _, vip := range managedVIPs {
			if slices.Contains(results, vip) {
				lines = append(lines, database+" has the VIP "+vip)
			}
		}
	}
	published, err := n.queryAvahi(t)
	if err != nil {
		return append(lines, "Avahi fails")
	}
	for _, answer := range published {
		if record, ok := answer.Body.(*dnsmessage.AResource); ok {
			lines = append(lines, "Avahi publishes "+netip.AddrFrom4(record.A).String())
		}
	}
	return lines
}

// queryAvahi requests the IPv4 addresses of NODE.local, as a direct unicast query (RFC 6762, section 5.5).
func (n managedNode) queryAvahi(t *testing.T) ([]dnsmessage.Resource, error) {
	t.Helper()
	question := dnsmessage.Question{Name: dnsmessage.MustNewName(n.Name + ".local."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
	message := dnsmessage.Message{Questions: []dnsmessage.Question{question}}
	query, err := message.Pack()
	rigtest.Must(t, err)
	socket := udpSocket(t, network.Client, ":0")
	rigtest.Must(t, socket.SetDeadline(time.Now().Add(load.Timeout)))
	if _, err := socket.WriteTo(query, &net.UDPAddr{IP: net.ParseIP(n.IP()), Port: 5353}); err != nil {
		return nil, err
	}
	reply := make([]byte, 1500)
	length, _, err := socket.ReadFrom(reply)
	if err != nil {
		return nil, err
	}
	err = message.Unpack(reply[:length])
	return message.Answers, err
}

// reachability connects from behind the router, so the replies need the node's default routes.
func (n managedNode) reachability(t *testing.T) (lines []string) {
	t.Helper()
	for _, prefix := range n.Addresses {
		address := netip.MustParsePrefix(prefix).Addr().String()
		lines = append(lines, fmt.Sprintf("%s answers: %t", address, answers(t, network.Far, net.JoinHostPort(address, ownPort))))
	}
	return lines
}

func answers(t *testing.T, host, address string) bool {
	client := load.SerialClient{Address: address, Network: "tcp", Dial: network.Dial(host), Timeout: load.Timeout}
	return client.Send(t.Context(), 1).Failed == 0
}
