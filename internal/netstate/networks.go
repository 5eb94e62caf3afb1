package netstate

import (
	"net/netip"
	"slices"
)

// Network is an address of the node with its prefix length, and the interface that has it.
type Network struct {
	Link    string
	Address netip.Prefix
	// Unnumbered means that the node has only a link route there. Address is then the route's prefix.
	Unnumbered bool
}

// Networks are the networks to which a node is connected.
type Networks []Network

// Of returns the first network with the longest prefix that contains an address, or the zero Network.
func (n Networks) Of(addr netip.Addr) (best Network) {
	for _, network := range n {
		if prefix := network.Address; !prefix.IsSingleIP() && prefix.Contains(addr) && prefix.Bits() > best.Address.Bits() {
			best = network
		}
	}
	return best
}

// Links returns the distinct interfaces, sorted.
func (n Networks) Links() (links []string) {
	for _, network := range n {
		links = append(links, network.Link)
	}
	slices.Sort(links)
	return slices.Compact(links)
}

// On returns the addresses of one interface.
func (n Networks) On(link string) (addresses []netip.Prefix) {
	for _, network := range n {
		if network.Link == link && !network.Unnumbered {
			addresses = append(addresses, network.Address)
		}
	}
	return addresses
}

// Unnumbered returns the networks in which the node has no address.
func (n Networks) Unnumbered() (unnumbered Networks) {
	for _, network := range n {
		if network.Unnumbered {
			unnumbered = append(unnumbered, network)
		}
	}
	return unnumbered
}

// ReplyLinkMask selects the mark bits that hold an interface's index in LastHop.Returning, next to
// ReplyMark. They are used only on a node with several such interfaces.
const ReplyLinkMask = 0xf
