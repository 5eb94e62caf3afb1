package neighbor

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// Poller sends single requests on a Prober's link, and reads their replies later. It is not safe for concurrent use.
type Poller struct {
	prober *Prober
	// session is nil while the link is not ready.
	session *session
}

// Poller returns a Poller that is not ready until Refresh is called.
func (p *Prober) Poller() *Poller { return &Poller{prober: p} }

// Refresh follows changes of the link. It returns its index, which is 0 while it is not ready, and the node's addresses.
func (p *Poller) Refresh() (index int, own []netip.Prefix) {
	p.prober.mu.Lock()
	unchanged := p.session != nil && p.session.linkVersion == p.prober.linkVersion
	own = p.prober.own
	p.prober.mu.Unlock()
	if !unchanged {
		p.session.close()
		p.session = p.prober.newSession()
	}
	if p.session == nil {
		return 0, own
	}
	p.session.own = own
	return p.session.link.Index, own
}

// Request sends a request to a MAC address, or broadcasts it if that is zero.
func (p *Poller) Request(target netip.Addr, mac ethernet.MAC) error {
	if p.session == nil {
		return ErrNotReady
	}
	return p.session.request(target, mac)
}

// Replies calls handle for each reply since the last call, and reports whether a full socket has dropped others.
// A read error looks like missing replies.
func (p *Poller) Replies(handle func(target netip.Addr, sender ethernet.MAC)) (overflowed bool) {
	if p.session == nil {
		return false
	}
	_ = p.session.readReplies(func(target netip.Addr, sender ethernet.MAC, _ bool) { handle(target, sender) })
	return p.session.overflowed()
}

// Close closes the sockets.
func (p *Poller) Close() {
	p.session.close()
	p.session = nil
}
