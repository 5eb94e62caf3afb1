package netdev

import (
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var moduleDummy = kmod.Missing{Name: "dummy", Feature: "the device that holds the VIPs: the director forwards nothing"}

// EnsureDummy creates netstate.DummyLink and leaves it down. Its addresses are local all the same, but
// programs that list the node's addresses, such as `hostname -I`, skip them.
//
// A device that is up, as earlier versions left it, stays up, because setting it down removes its IPv6
// addresses. If another program does that, EnsureDummy sets it up again: with the sysctl keep_addr_on_down,
// the addresses are still listed, and nothing else would restore their routes.
func (l *Links) EnsureDummy() error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = netstate.DummyLink
	if err := l.Add(&netlink.Dummy{LinkAttrs: attrs}, moduleDummy); err != nil {
		return err
	}
	link, err := l.ByName(netstate.DummyLink)
	if err != nil {
		return err
	}
	if link.Type() != "dummy" {
		return fmt.Errorf("%w: the interface exists and is a %s", netns.ErrUnsupported, link.Type())
	}
	index := int64(link.Attrs().Index)
	if isUp(link) {
		l.upDummy.Store(index)
		return nil
	}
	if l.upDummy.Load() == index {
		return l.ns.Route.LinkSetUp(link)
	}
	return nil
}

func isUp(link netlink.Link) bool { return link.Attrs().RawFlags&unix.IFF_UP != 0 }
