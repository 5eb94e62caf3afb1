// Package netlab builds small networks out of network namespaces for kernel tests. It needs root,
// and runs no programs. Start with NewNetwork and its Host method.
package netlab

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// NS is a network namespace that lasts until the end of its test.
type NS struct {
	t      testing.TB
	handle netns.NsHandle
	links  *netlink.Handle
}

// New creates a namespace with lo up.
func New(t testing.TB) *NS {
	t.Helper()
	n := &NS{t: t}
	n.must("making a namespace", run(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		var err error
		n.handle, err = netns.Get()
		return err
	}))
	var err error
	n.links, err = netlink.NewHandleAt(n.handle, unix.NETLINK_ROUTE)
	n.must("opening netlink", err)
	t.Cleanup(func() {
		n.must("flushing IPVS", n.Do(flushIPVS))
		n.links.Close()
		n.must("closing the namespace", n.handle.Close())
	})
	n.Up("lo")
	return n
}

// run calls fn on a thread that exits afterwards. The main thread never exits, so it is held while
// another thread runs fn.
func run(fn func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			defer runtime.UnlockOSThread()
			result <- run(fn)
			return
		}
		result <- fn()
	}()
	return <-result
}

func (n *NS) must(what string, err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("%s: %v", what, err)
	}
}

// Path returns a path to the namespace.
func (n *NS) Path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), int(n.handle)) }

// FD returns the file descriptor of the namespace.
func (n *NS) FD() int { return int(n.handle) }

// Links returns an rtnetlink handle in the namespace.
func (n *NS) Links() *netlink.Handle { return n.links }

// Do calls fn inside the namespace. Sockets that it opens belong to the namespace.
func (n *NS) Do(fn func() error) error {
	return run(func() error {
		if err := unix.Setns(int(n.handle), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return fn()
	})
}

// Link finds a link of the namespace.
func (n *NS) Link(name string) netlink.Link {
	n.t.Helper()
	link, err := n.links.LinkByName(name)
	n.must("finding "+name, err)
	return link
}

// Addresses lists a link's addresses of a family.
func (n *NS) Addresses(link string, family int) []netlink.Addr {
	n.t.Helper()
	on := n.Link(link)
	addrs, err := Dump(func() ([]netlink.Addr, error) { return n.links.AddrList(on, family) })
	n.must("listing the addresses of "+link, err)
	return addrs
}

// Dump repeats a netlink dump until no concurrent change interrupts it.
func Dump[T any](list func() ([]T, error)) ([]T, error) {
	for {
		found, err := list()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			return found, err
		}
	}
}

// MAC returns the MAC address of a link.
func (n *NS) MAC(name string) net.HardwareAddr {
	n.t.Helper()
	return n.Link(name).Attrs().HardwareAddr
}

// Up sets a link up.
func (n *NS) Up(name string) {
	n.t.Helper()
	n.must("setting "+name+" up", n.links.LinkSetUp(n.Link(name)))
}

// Down sets a link down.
func (n *NS) Down(name string) {
	n.t.Helper()
	n.must("setting "+name+" down", n.links.LinkSetDown(n.Link(name)))
}

// Dummy adds a dummy link and sets it up.
func (n *NS) Dummy(name string) {
	n.t.Helper()
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	n.must("adding "+name, n.links.LinkAdd(&netlink.Dummy{LinkAttrs: attrs}))
	n.Up(name)
}

// Address adds an address to a link, without duplicate address detection.
func (n *NS) Address(link, prefix string) {
	n.t.Helper()
	addr, err := netlink.ParseAddr(prefix)
	n.must("parsing "+prefix, err)
	if addr.IP.To4() == nil {
		addr.Flags |= unix.IFA_F_NODAD
	}
	n.must("adding "+prefix+" to "+link, n.links.AddrAdd(n.Link(link), addr))
}

// Neighbor adds a permanent neighbor entry.
func (n *NS) Neighbor(link, addr string, mac net.HardwareAddr) {
	n.t.Helper()
	family := netlink.FAMILY_V4
	if netip.MustParseAddr(addr).Is6() {
		family = netlink.FAMILY_V6
	}
	n.must("adding neighbor "+addr, n.links.NeighSet(&netlink.Neigh{
		LinkIndex: n.Link(link).Attrs().Index, Family: family, State: netlink.NUD_PERMANENT,
		IP: net.ParseIP(addr), HardwareAddr: mac,
	}))
}

// Table reads a file of /proc/net.
func (n *NS) Table(name string) string {
	n.t.Helper()
	var text string
	n.must("reading "+name, n.Do(func() error {
		// /proc/net would show the namespace of the main thread.
		data, err := os.ReadFile(filepath.Join("/proc/thread-self/net", name))
		text = string(data)
		return err
	}))
	return text
}

// Sysctl reads a setting below /proc/sys/net.
func (n *NS) Sysctl(name string) string {
	n.t.Helper()
	var value string
	n.must("reading sysctl", n.Do(func() error {
		data, err := os.ReadFile(filepath.Join("/proc/sys/net", name))
		value = strings.TrimSpace(string(data))
		return err
	}))
	return value
}

// SetSysctl writes a setting below /proc/sys/net.
func (n *NS) SetSysctl(name, value string) {
	n.t.Helper()
	n.must("writing sysctl", n.Do(func() error {
		return os.WriteFile(filepath.Join("/proc/sys/net", name), []byte(value), 0o644)
	}))
}

// Network is an L2 network: a bridge in its own namespace.
type Network struct {
	*NS
	ports int
}

// NewNetwork creates a network without hosts.
func NewNetwork(t testing.TB) *Network {
	t.Helper()
	s := &Network{NS: New(t)}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "br0"
	s.must("making a bridge", s.links.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}))
	s.Up("br0")
	return s
}

// Attach connects n to the network through a new link with the given addresses.
func (s *Network) Attach(n *NS, name string, prefixes ...string) {
	s.t.Helper()
	s.ports++
	attrs := netlink.NewLinkAttrs()
	attrs.Name = fmt.Sprintf("port%d", s.ports)
	s.must("making a veth pair", s.links.LinkAdd(&netlink.Veth{
		LinkAttrs: attrs, PeerName: name, PeerNamespace: netlink.NsFd(n.FD()),
	}))
	s.must("adding a port", s.links.LinkSetMaster(s.Link(attrs.Name), s.Link("br0")))
	s.Up(attrs.Name)
	n.Up(name)
	for _, p := range prefixes {
		n.Address(name, p)
	}
}

// Host creates a namespace whose eth0 is on the network.
func (s *Network) Host(prefixes ...string) *NS {
	s.t.Helper()
	n := New(s.t)
	// Without duplicate address detection, the link-local address is usable immediately.
	n.SetSysctl("ipv6/conf/default/accept_dad", "0")
	s.Attach(n, "eth0", prefixes...)
	return n
}
