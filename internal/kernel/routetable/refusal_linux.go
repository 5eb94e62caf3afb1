package routetable

import (
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// Refusal is a route to a node that the kernel does not accept.
type Refusal struct {
	Node netip.Addr
	// Cause is a message for users.
	Cause string
}

// Refusals returns the first refused route of each family, IPv4 first. It makes no kernel request, and never blocks.
func (d *Delivery) Refusals() []Refusal {
	if refusals := d.refusals.Load(); refusals != nil {
		return *refusals
	}
	return nil
}

// isRefusal excludes the errors that concern both families, such as a timeout or an interface that is down.
func isRefusal(err error) bool {
	return netdev.LacksIPv6(err) || netns.IsErrno(err, unix.EINVAL, unix.ENODEV, unix.ENETUNREACH, unix.EHOSTUNREACH)
}

func causeOf(err error, node netip.Addr, uplink string) string {
	if node.Is6() && netdev.LacksIPv6(err) {
		return "interface " + uplink + ": " + netdev.ErrIPv6Disabled.Error()
	}
	return err.Error()
}
