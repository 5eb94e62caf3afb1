package announce

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

var errNoSocket = errors.New("the family has no socket")

// PointTo announces once that a VIP belongs to another host. Without it, neighbors would keep
// sending to this director for a minute or more. The error is ErrSilent if this director advertises
// the VIP or the interface is not ready, ErrStale, or a socket error.
func (a *Announcer) PointTo(vip netip.Addr, owner ethernet.MAC) error {
	vip, ok := ethernet.Normalize(vip)
	if !ok {
		return ErrSilent
	}
	index, err := a.sendRedirect(vip, owner, nil)
	if !errors.Is(err, errNoSocket) {
		return err
	}
	// The family's socket was closed with its last VIP. Opening and closing one is slow, so neither holds a.mu.
	port, err := a.network.Listen(index, ethernet.FamilyOf(vip))
	if err != nil {
		return fmt.Errorf("opening a packet socket: %w", err)
	}
	_, err = a.sendRedirect(vip, owner, port)
	return errors.Join(err, port.Close())
}

// sendRedirect uses the family's socket if port is nil. With errNoSocket, it returns the interface's index.
func (a *Announcer) sendRedirect(vip netip.Addr, owner ethernet.MAC, port ethernet.Port) (index int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if port == nil {
		port = a.link.ports[ethernet.FamilyOf(vip)]
	}
	switch {
	case a.vips.announces(vip) || !a.link.ready():
		return 0, ErrSilent
	case !a.link.checkFence(a.handleStaleFrame):
		return 0, ErrStale
	case port == nil:
		return a.link.state.Index, errNoSocket
	default:
		return 0, a.link.sendOn(port, ethernet.GratuitousFor(a.link.state.MAC, owner, vip, a.vips.flags[vip]))
	}
}
