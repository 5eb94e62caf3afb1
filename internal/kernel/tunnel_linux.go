package kernel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// TunnelEnd makes one network namespace take in what directors behind a router send it in IP
// tunnels: IPv4 in IPv4, and IPv6 in IPv6. What becomes of it is others' to say. Its methods
// may be called one at a time.
type TunnelEnd struct {
	client  *Client
	sysctls sysctls
}

// tunnelKind is what the two families differ in.
type tunnelKind struct {
	is4 bool
	// kind is rtnetlink's name of such devices, module the one of the kernel's that has them.
	kind, module string
	// own is the device that is made where the kernel makes none by itself.
	own string
	// overhead is what a tunnel and the headers of IP and TCP take of a packet.
	overhead int
}

var tunnelKinds = [...]tunnelKind{
	{is4: true, kind: "ipip", module: "ipip", own: "tunl-lvs", overhead: 20 + 20 + 20},
	{kind: "ip6tnl", module: "ip6_tunnel", own: "ip6tnl-lvs", overhead: 40 + 40 + 20},
}

// tunnelAddress is for a device that has none: the reverse path filter drops all that comes in
// there, even a loose one (__fib_validate_source of net/ipv4/fib_frontend.c).
var tunnelAddress = netip.MustParseAddr("169.254.78.2")

const (
	// linkPrefix begins the names of devices in the record that were set up, and linkDown and
	// linkUp are their values.
	linkPrefix       = "link/"
	linkDown, linkUp = "down", "up"
	// addressPrefix begins those of devices that were given tunnelAddress.
	addressPrefix = "address/"
)

// NewTunnelEnd opens a namespace. It changes nothing.
func NewTunnelEnd(opts Options) (*TunnelEnd, error) {
	client, err := New(opts)
	if err != nil {
		return nil, err
	}
	client.record = newRecord(client.opts.StateDir, tunnelRecord)
	return &TunnelEnd{client: client, sysctls: sysctls{root: client.opts.Sysctls, record: client.record}}, nil
}

// Close gives up the sockets. What is in the kernel stays.
func (e *TunnelEnd) Close() error { return e.client.Close() }

// Prepare makes the namespace take in tunnels for the families of these VIPs, and returns for
// each the length of the largest TCP segment that fits into a tunnel in one piece. A family
// that has no VIP any more is put back as it was found. It repairs, and may be called again at
// any time. A family that fails does not affect the other one, whose lengths are returned with the error.
//
// Packets for the VIPs are accepted only from the addresses of directors. A device that was set up
// here accepts nothing else, until another program gives it an address.
//
// The kernel gives a packet to the device whose addresses fit best, so a device of ours would
// take away what is for a network plugin's. All that there are are used, and one is set up that
// takes what is left: the kernel has it as soon as the module is loaded (tunl0, ip6tnl0).
func (e *TunnelEnd) Prepare(ctx context.Context, vips, directors []netip.Addr) (map[netip.Addr]uint16, error) {
	var failures error
	var devices [len(tunnelKinds)][]netlink.Link
	for i, kind := range tunnelKinds {
		var err error
		if slices.ContainsFunc(vips, kind.carries) {
			devices[i], err = e.create(kind)
		} else if err = e.restore(ctx, kind); err != nil {
			// The filter has to stay while the device may be up.
			return nil, fmt.Errorf("giving up tunnels (%s): %w", kind.kind, err)
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("preparing for tunnels (%s): %w", kind.kind, err))
		}
	}
	// No device is set up before the filter covers it.
	if err := e.filter(ctx, vips, directors, slices.Concat(devices[:]...)); err != nil {
		return nil, errors.Join(failures, err)
	}
	sizes := map[netip.Addr]uint16{}
	for i, kind := range tunnelKinds {
		if len(devices[i]) == 0 {
			continue
		}
		its := slices.DeleteFunc(slices.Clone(vips), func(vip netip.Addr) bool { return !kind.carries(vip) })
		size, err := e.openAll(ctx, kind, devices[i], its[0])
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("preparing for tunnels (%s): %w", kind.kind, err))
			continue
		}
		for _, vip := range its {
			sizes[vip] = size
		}
	}
	return sizes, failures
}

func (k tunnelKind) carries(vip netip.Addr) bool { return vip.Is4() == k.is4 }

// filter updates the rules for what the devices accept.
func (e *TunnelEnd) filter(ctx context.Context, vips, directors []netip.Addr, devices []netlink.Link) error {
	filter := lasthop.TunnelFilter{NetNS: e.client.netns.fd(), Timeout: e.client.opts.Timeout}
	if len(vips) == 0 {
		return filter.Remove(ctx)
	}
	file, err := e.client.record.read()
	if err != nil {
		return err
	}
	rules := lasthop.TunnelRules{VIPs: vips, Directors: directors}
	for _, device := range devices {
		name := device.Attrs().Name
		_, recorded := file.Settings[linkPrefix+name]
		own := slices.ContainsFunc(tunnelKinds[:], func(k tunnelKind) bool { return k.own == name })
		if comesUp := device.Attrs().Flags&unix.IFF_UP == 0 && takesRest(device); !recorded && !own && !comesUp {
			continue
		}
		shared, err := e.usedByOthers(device)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if !shared {
			rules.Exclusive = append(rules.Exclusive, name)
		}
	}
	return filter.Set(ctx, rules)
}

// usedByOthers reports whether another program has given the device an address, as Calico does.
func (e *TunnelEnd) usedByOthers(device netlink.Link) (bool, error) {
	addresses, err := e.client.route.AddrList(device, netlink.FAMILY_ALL)
	return slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return fromIP(a.IP).IsGlobalUnicast() }), err
}

// Restore puts everything back as it was found. The kernel keeps a module that it has loaded.
func (e *TunnelEnd) Restore(ctx context.Context) error {
	if _, err := e.Prepare(ctx, nil, nil); err != nil {
		return err
	}
	return e.client.record.remove()
}

// create returns the devices of a family, after adding one that takes the rest if there is none.
func (e *TunnelEnd) create(kind tunnelKind) ([]netlink.Link, error) {
	devices, err := e.devices(kind)
	if err != nil || slices.ContainsFunc(devices, takesRest) {
		return devices, err
	}
	// That loads the module, and is refused if the kernel has made such a device then.
	module := ModuleMissing{kind.module, "tunnels: the node's pods get no connections from directors behind a router"}
	if err := e.client.addLink(kind.device(), module); err != nil {
		return nil, err
	}
	return e.devices(kind)
}

// openAll opens the devices of a family, and returns the length of the largest TCP segment.
func (e *TunnelEnd) openAll(ctx context.Context, kind tunnelKind, devices []netlink.Link, vip netip.Addr) (uint16, error) {
	for _, device := range devices {
		if err := e.open(ctx, kind, device); err != nil {
			return 0, fmt.Errorf("%s: %w", device.Attrs().Name, err)
		}
	}
	mtu, err := e.mtuTo(vip)
	if err != nil {
		return 0, fmt.Errorf("looking up how long packets to %s may be: %w", vip, err)
	}
	return uint16(min(max(mtu-kind.overhead, 0), 1<<16-1)), nil
}

// open has a device let in what comes from clients that are reached by another one.
func (e *TunnelEnd) open(ctx context.Context, kind tunnelKind, device netlink.Link) error {
	name := device.Attrs().Name
	up := device.Attrs().Flags&unix.IFF_UP != 0
	if !up && !takesRest(device) {
		return nil
	}
	if kind.is4 {
		if err := e.client.netns.run(ctx, func() error { return e.sysctls.loosen(name) }); err != nil {
			return err
		}
		if err := e.address(device); err != nil {
			return err
		}
	}
	if up {
		return nil
	}
	if name != kind.own {
		if err := e.client.record.note(linkPrefix+name, linkDown, linkUp); err != nil {
			return err
		}
	}
	return e.client.route.LinkSetUp(device)
}

// restore puts back what prepare changed for one family.
func (e *TunnelEnd) restore(ctx context.Context, kind tunnelKind) error {
	file, err := e.client.record.read()
	if err != nil {
		return err
	}
	own, err := e.client.linkByName(kind.own)
	switch {
	case errors.Is(err, ErrNoLink):
	case err != nil:
		return err
	default:
		if err := e.client.route.LinkDel(own); err != nil {
			return err
		}
	}
	if len(file.Settings) == 0 {
		return nil
	}
	devices, err := e.devices(kind)
	if err != nil {
		return err
	}
	for _, device := range devices {
		if err := e.restoreDevice(ctx, device, file); err != nil {
			return err
		}
	}
	return nil
}

// address gives a device an address if it has none.
func (e *TunnelEnd) address(device netlink.Link) error {
	addresses, err := e.client.route.AddrList(device, netlink.FAMILY_V4)
	if err != nil || len(addresses) > 0 {
		return err
	}
	if err := e.client.record.note(addressPrefix+device.Attrs().Name, "", tunnelAddress.String()); err != nil {
		return err
	}
	return e.client.route.AddrReplace(device, &netlink.Addr{IPNet: hostNet(tunnelAddress)})
}

// restoreDevice undoes what open did.
func (e *TunnelEnd) restoreDevice(ctx context.Context, device netlink.Link, file recordFile) error {
	name := device.Attrs().Name
	if _, given := file.Settings[addressPrefix+name]; given {
		err := e.client.route.AddrDel(device, &netlink.Addr{IPNet: hostNet(tunnelAddress)})
		if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return err
		}
		if err := e.client.record.forget(addressPrefix + name); err != nil {
			return err
		}
	}
	if _, ours := file.Settings[linkPrefix+name]; ours {
		if err := e.close(device); err != nil {
			return err
		}
	}
	was, changed := file.Settings[confPath(name, "rp_filter")]
	if !changed {
		return nil
	}
	return e.client.netns.run(ctx, func() error { return e.sysctls.restoreOne(confPath(name, "rp_filter"), was) })
}

// close sets a device down that was down, unless somebody uses it by now: it has an address.
func (e *TunnelEnd) close(device netlink.Link) error {
	shared, err := e.usedByOthers(device)
	if err != nil {
		return err
	}
	if !shared {
		if err := e.client.route.LinkSetDown(device); err != nil {
			return err
		}
	}
	return e.client.record.forget(linkPrefix + device.Attrs().Name)
}

// devices lists the devices for tunnels of a family.
func (e *TunnelEnd) devices(kind tunnelKind) ([]netlink.Link, error) {
	links, err := e.client.route.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("listing interfaces: %w", err)
	}
	return slices.DeleteFunc(links, func(link netlink.Link) bool { return link.Type() != kind.kind }), nil
}

// takesRest says whether a device takes what is for no other: it is for any address.
func takesRest(device netlink.Link) bool {
	switch tunnel := device.(type) {
	case *netlink.Iptun:
		return unspecified(tunnel.Local) && unspecified(tunnel.Remote) && !tunnel.FlowBased
	case *netlink.Ip6tnl:
		return unspecified(tunnel.Local) && unspecified(tunnel.Remote) && !tunnel.FlowBased
	default:
		return false
	}
}

func unspecified(ip []byte) bool {
	addr, ok := netip.AddrFromSlice(ip)
	return !ok || addr.IsUnspecified()
}

// device is the one to make.
func (k tunnelKind) device() netlink.Link {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = k.own
	if k.is4 {
		return &netlink.Iptun{LinkAttrs: attrs, Proto: unix.IPPROTO_IPIP}
	}
	return &netlink.Ip6tnl{LinkAttrs: attrs, Proto: unix.IPPROTO_IPV6}
}

// mtuTo returns the length of the longest packet that the way to an address takes.
func (e *TunnelEnd) mtuTo(addr netip.Addr) (int, error) {
	routes, err := e.client.route.RouteGet(addr.AsSlice())
	if err != nil {
		return 0, err
	}
	if len(routes) == 0 {
		return 0, errors.New("there is no route")
	}
	link, err := e.client.route.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return 0, err
	}
	if routes[0].MTU > 0 {
		return min(routes[0].MTU, link.Attrs().MTU), nil
	}
	return link.Attrs().MTU, nil
}
