package kernel

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// FailStatic adds the multicast memberships that NDP needs to failstatic.Tables.
type FailStatic struct {
	failstatic.Tables
	groups netdev.Memberships
}

// FailStatic returns the means to answer ARP and NDP without a process.
func (c *Client) FailStatic() FailStatic {
	return FailStatic{failstatic.Tables{NetNS: c.ns.FD(), Timeout: c.ns.Timeout}, netdev.Memberships{Links: c.Links}}
}

// Arm extends failstatic.Tables.Arm.
func (f FailStatic) Arm(link string, vips []netip.Addr, lifetime time.Duration) error {
	if err := f.Tables.Arm(link, vips, lifetime); err != nil {
		return err
	}
	if lifetime == 0 {
		return f.leaveGroups(link, vips)
	}
	return f.groups.Join(link, vips)
}

// SetLone extends failstatic.Tables.SetLone.
func (f FailStatic) SetLone(link string, add, remove []netip.Addr) error {
	if err := f.Tables.SetLone(link, add, remove); err != nil {
		return err
	}
	return f.leaveGroups(link, remove)
}

// leaveGroups follows the removal of VIPs. It reads the remaining ones, because several VIPs can share a group.
func (f FailStatic) leaveGroups(link string, removed []netip.Addr) error {
	if !slices.ContainsFunc(removed, netip.Addr.Is6) {
		return nil
	}
	armed, armedErr := f.Armed(link)
	lone, loneErr := f.Lone(link)
	if err := errors.Join(armedErr, loneErr); err != nil {
		return err
	}
	return f.groups.Leave(link, slices.Concat(armed, lone)...)
}

// Remove extends failstatic.Tables.Remove.
func (f FailStatic) Remove(link string) error {
	return errors.Join(f.groups.Leave(link), f.Tables.Remove(link))
}

// retain removes the tables of all other interfaces.
func (f FailStatic) retain(links ...string) (err error) {
	for _, link := range f.Interfaces() {
		if !slices.Contains(links, link) {
			err = errors.Join(err, f.Remove(link))
		}
	}
	return err
}
