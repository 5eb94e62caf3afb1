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
	if err := f.Tables.Arm(link, vips, lifetime); err != nil || lifetime == 0 {
		return err
	}
	return f.groups.Join(link, vips)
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
