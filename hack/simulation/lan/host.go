package lan

import (
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// Host is a machine with one address. Its kernel answers ARP requests, echo requests and SYNs, and has a
// neighbor table whose entries never expire.
type Host struct {
	Name string
	Addr netip.Addr
	MAC  ethernet.MAC

	segment   *Segment
	off       bool
	neighbors map[netip.Addr]ethernet.MAC
	ingress   Ingress
	ports     []*port
	listener  *listener
	// lastARPArrival is when the last ARP packet from this host arrives.
	lastARPArrival time.Time
}

// Ingress stands for a rule that sees each ARP packet first. It returns a reply or nil, and whether
// the packet continues. It must not call the Segment.
type Ingress func(ethernet.ARP) (reply *ethernet.ARP, accept bool)

// String returns the host's name.
func (h *Host) String() string { return h.Name }

// SetIngress replaces the host's Ingress.
func (h *Host) SetIngress(ingress Ingress) {
	h.segment.mu.Lock()
	defer h.segment.mu.Unlock()
	h.ingress = ingress
}

// PowerOff silences the host and empties its neighbor table, until powerOn is called.
func (h *Host) PowerOff() (powerOn func()) {
	h.segment.mu.Lock()
	defer h.segment.mu.Unlock()
	h.off = true
	clear(h.neighbors)
	return func() {
		h.segment.mu.Lock()
		defer h.segment.mu.Unlock()
		h.off = false
	}
}

// Neighbor returns the host to which the neighbor entry of an address points, or nil.
func (h *Host) Neighbor(addr netip.Addr) *Host {
	h.segment.mu.Lock()
	defer h.segment.mu.Unlock()
	mac, hosts := h.neighbors[addr], h.segment.hosts
	if i := slices.IndexFunc(hosts, func(other *Host) bool { return other.MAC == mac }); i >= 0 {
		return hosts[i]
	}
	return nil
}

// Resolve makes the neighbor entry of an address incomplete, and broadcasts one request for it.
func (h *Host) Resolve(addr netip.Addr) {
	h.segment.mu.Lock()
	defer h.segment.mu.Unlock()
	h.neighbors[addr] = ethernet.MAC{}
	h.segment.sendARP(h, ethernet.ARP{
		Destination: ethernet.Broadcast, Source: h.MAC, Op: ethernet.ARPRequest, SenderMAC: h.MAC, SenderIP: h.Addr, TargetIP: addr,
	})
}

// Reply returns the reply of the owner of a MAC address to a request.
func Reply(request ethernet.ARP, mac ethernet.MAC) ethernet.ARP {
	return ethernet.ARP{
		Destination: request.Source, Source: mac, Op: ethernet.ARPReply,
		SenderMAC: mac, SenderIP: request.TargetIP, TargetMAC: request.SenderMAC, TargetIP: request.SenderIP,
	}
}

// receiveARP follows RFC 826: any packet updates an entry, but only one for this host creates it.
func (h *Host) receiveARP(packet ethernet.ARP) {
	if h.off || !h.screen(packet) {
		return
	}
	_, known := h.neighbors[packet.SenderIP]
	isTarget := packet.TargetIP == h.Addr
	if known || isTarget {
		h.neighbors[packet.SenderIP] = packet.SenderMAC
	}
	if isTarget && packet.Op == ethernet.ARPRequest {
		h.segment.sendARP(h, Reply(packet, h.MAC))
	}
	for _, p := range h.ports {
		p.enqueue(packet)
	}
}

func (h *Host) screen(packet ethernet.ARP) (accept bool) {
	if h.ingress == nil {
		return true
	}
	reply, accept := h.ingress(packet)
	if reply != nil {
		h.segment.sendARP(h, *reply)
	}
	return accept
}
