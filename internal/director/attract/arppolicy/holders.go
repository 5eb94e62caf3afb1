package arppolicy

import (
	"context"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// thisNode stands for the director's own node as an owner. A kernel does not answer its own probes.
var thisNode = ethernet.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// holders returns the nodes that report a VIP as their own address.
func (c *AddressCheck) holders(vip netip.Addr) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if held := c.held[netstate.Key{Addr: vip}]; held != nil {
		return held.desired.Holders
	}
	return nil
}

// holderAmong returns an answer that may be from a holder, or the zero MAC. The holder may be the active director,
// or a node without a director, whose MAC address is unknown.
func (c *AddressCheck) holderAmong(vip netip.Addr, answers []ethernet.MAC) ethernet.MAC {
	holders := c.holders(vip)
	if len(holders) == 0 {
		return ethernet.MAC{}
	}
	for _, mac := range answers {
		if node := c.cfg.NodeOf(mac); node == "" || slices.Contains(holders, node) {
			return mac
		}
	}
	return ethernet.MAC{}
}

// isStale reports whether only a switch answers in the name of a holder, which has died or released the VIP. Other
// owners are always trusted: a new firewall rule must not let a tenant take their addresses.
func (c *AddressCheck) isStale(ctx context.Context, links Links, key netstate.Key, owner ethernet.MAC) bool {
	c.mu.Lock()
	held := c.held[key]
	ofHolder := held != nil && (len(held.desired.Holders) > 0 || held.mustReply == owner)
	c.mu.Unlock()
	if !ofHolder {
		return false
	}
	replied, sent := links.Ping(ctx, key.Addr)
	c.mu.Lock()
	defer c.mu.Unlock()
	if replied {
		held.mustReply = owner
	}
	return sent && !replied && held.mustReply == owner
}
