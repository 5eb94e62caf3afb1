package vipprobe

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// Each attempt uses a different source port, so that most schedulers pick another real server.
	maxAttempts     = 3
	attemptInterval = 500 * time.Millisecond
	// finalTimeout is how long a probe waits for replies after the last attempt.
	finalTimeout = 1500 * time.Millisecond
)

// Prober connects to services on other directors as a client on their L2 network would.
type Prober struct {
	// Node is the name of this node. It is copied to Result.By.
	Node string
	// Interface and MAC are the index and address of the announcement interface.
	Interface int
	MAC       net.HardwareAddr
	// Addresses are the node's own addresses on the interface, without VIPs.
	Addresses []netip.Prefix
	// Present reports whether a director's node answers ARP or NDP, which host firewalls allow.
	// Probe calls it when a service did not reply, because a failed node or network is no evidence
	// of a firewall.
	Present func(ctx context.Context, director Director) bool
}

// Director is a director to probe.
type Director struct {
	// Node is the name of its node.
	Node string
	// MAC is its address on the announcement interface.
	MAC net.HardwareAddr
	// IsServer marks the target as a real server. If it routes the packet back, the result is
	// RoutedBack.
	IsServer bool
	// Forwarded makes the packet look as if this director's IPVS had forwarded it. A target that is
	// also a director then delivers it locally instead of scheduling it.
	Forwarded bool
}

// Probe sends a SYN for each service to a director, and resets the connection before the real
// server's application sees it. The results are in the order of services. They are Unknown for
// protocols other than TCP, and for families in which this node has no address. Probe usually takes
// a few milliseconds, and 2.5 s if a service does not reply.
//
// It opens its sockets in the network namespace of the calling thread, and needs CAP_NET_RAW. It
// returns socket errors and the context's error.
//
// For marked services, a director does not schedule packets from other directors, unless its guard
// recognizes them as originating there by their hop limit of 255. The node itself replies, with a
// reset if no process listens. That counts as Reached, because a firewall would have dropped the
// packet earlier.
func (p Prober) Probe(ctx context.Context, director Director, services []netstate.ServiceKey) ([]Result, error) {
	results := make([]Result, len(services))
	now := time.Now()
	for i, service := range services {
		results[i] = Result{Service: service, Director: director.Node, By: p.Node, At: now}
	}
	if len(p.MAC) != 6 || len(director.MAC) != 6 {
		return results, fmt.Errorf("probing %s: %s or %s is not an Ethernet address", director.Node, p.MAC, director.MAC)
	}
	for _, ipv6 := range []bool{false, true} {
		if err := p.probeFamily(ctx, director, ipv6, results); err != nil {
			return results, fmt.Errorf("probing %s: %w", director.Node, err)
		}
	}
	if p.Present != nil && slices.ContainsFunc(results, Result.dropped) && !p.Present(ctx, director) {
		for i := range results {
			if results[i].dropped() {
				results[i].State = Unknown
			}
		}
	}
	return results, ctx.Err()
}

func (r Result) dropped() bool { return r.State == Dropped }

// probeFamily fills in the results of one address family.
func (p Prober) probeFamily(ctx context.Context, director Director, ipv6 bool, results []Result) error {
	source := p.sourceOf(ipv6)
	r := probeRun{
		results: results, isServer: director.IsServer, forwarded: director.Forwarded,
		director: [6]byte(director.MAC), own: [6]byte(p.MAC), sent: map[uint32]attempt{},
	}
	for i, result := range results {
		service := result.Service
		if service.Protocol == netstate.TCP && service.Key.Addr.IsValid() && service.Key.Addr.Is6() == ipv6 {
			r.pending = append(r.pending, i)
		}
	}
	if len(r.pending) == 0 || !source.IsValid() {
		return nil
	}
	var ports []uint16
	for range maxAttempts {
		port, release, err := reservePort(source)
		if err != nil {
			return fmt.Errorf("reserving a port of %s: %w", source, err)
		}
		defer release()
		ports = append(ports, port)
	}
	// Only ETH_P_ALL sockets see frames for this node's macvlan interfaces (__netif_receive_skb_core).
	socket, err := packetsocket.Open(p.Interface, unix.ETH_P_ALL, filterFor(ipv6, ports))
	if err != nil {
		return fmt.Errorf("opening a packet socket: %w", err)
	}
	defer func() { _ = socket.Close() }()
	return r.run(ctx, socket, source, ports)
}

// sourceOf returns the node's address of a family, preferring one that is not link-local.
func (p Prober) sourceOf(ipv6 bool) netip.Addr {
	var source netip.Addr
	for _, own := range p.Addresses {
		addr := own.Addr().Unmap().WithZone("")
		if addr.Is6() == ipv6 && (!source.IsValid() || source.IsLinkLocalUnicast()) {
			source = addr
		}
	}
	return source
}

// probeRun probes one director for the services of one family.
type probeRun struct {
	results []Result
	// pending holds the indexes of results that have no reply yet.
	pending             []int
	director, own       [6]byte
	isServer, forwarded bool
	// sent is keyed by sequence number, which identifies the replies.
	sent map[uint32]attempt
}

// attempt is a SYN that was sent for the result with the given index.
type attempt struct {
	segment
	result int
}

func (r *probeRun) run(ctx context.Context, socket *packetsocket.Port, source netip.Addr, ports []uint16) error {
	for i, port := range ports {
		until := time.Now().Add(attemptInterval)
		if i == len(ports)-1 {
			until = time.Now().Add(finalTimeout)
		}
		r.sendSYNs(socket, netip.AddrPortFrom(source, port))
		err := receive(ctx, socket, until, func(frame []byte) { r.handleFrame(socket, frame) }, func() bool { return len(r.pending) == 0 })
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("receiving replies: %w", err)
		}
		if len(r.pending) == 0 {
			return nil
		}
	}
	r.markDropped()
	return nil
}

func (r *probeRun) sendSYNs(socket ethernet.Port, from netip.AddrPort) {
	for _, i := range r.pending {
		service := r.results[i].Service
		s := segment{
			fromMAC: r.own, toMAC: r.director, flags: flagSYN, seq: rand.Uint32(), forwarded: r.forwarded,
			from: from, to: netip.AddrPortFrom(service.Key.Addr, service.Port),
		}
		if socket.Send(s.marshal()) == nil {
			r.sent[s.seq] = attempt{s, i}
		}
	}
}

// markDropped sets Dropped for the services that got no reply although every attempt was sent.
func (r *probeRun) markDropped() {
	sent := map[int]int{}
	for _, q := range r.sent {
		sent[q.result]++
	}
	for _, i := range r.pending {
		// A SYN that this node failed to send says nothing about the other node's firewall.
		if sent[i] >= maxAttempts {
			r.results[i].State = Dropped
		}
	}
}

// handleFrame records the result if the frame is a reply to a probe.
func (r *probeRun) handleFrame(socket ethernet.Port, frame []byte) {
	h, ok := parse(frame)
	if !ok {
		return
	}
	q, state := r.classify(h)
	if state == Unknown {
		return
	}
	if state == Reached {
		r.abort(socket, q.segment)
	}
	if i := slices.Index(r.pending, q.result); i >= 0 {
		r.pending = slices.Delete(r.pending, i, i+1)
		r.results[q.result].State = state
	}
}

// abort ends the handshake of a SYN. If a packet is lost, the connection times out.
func (r *probeRun) abort(socket ethernet.Port, s segment) {
	sequence := []byte{flagRST}
	if !r.isServer {
		// IPVS ignores a reset in SYN_RECV, and would count the probe as an active connection for a
		// minute. A FIN leaves that state (tcp_states in ip_vs_proto_tcp.c).
		sequence = append(sequence, flagFIN|flagACK, flagRST)
	}
	s.seq++
	for _, s.flags = range sequence {
		_ = socket.Send(s.marshal())
	}
}

// classify returns the attempt that a response belongs to and its outcome, or Unknown.
func (r *probeRun) classify(h response) (attempt, State) {
	if q, ok := r.sent[h.seq]; ok && q.from == h.from && q.to == h.to {
		switch {
		case h.prohibited:
			return q, Dropped
		case h.icmpError:
			return q, Refused
		case h.fromMAC == r.director && h.flags == flagSYN && r.isServer:
			return q, RoutedBack
		case h.fromMAC == r.director && h.flags == flagSYN:
			return q, Reached // IPVS chose a real server on this node.
		}
		return attempt{}, Unknown
	}
	q, ok := r.sent[h.ack-1]
	if !ok || h.icmpError || h.flags&flagACK == 0 || q.from != h.to || q.to != h.from {
		return attempt{}, Unknown
	}
	marked := r.results[q.result].Service.Marked && h.fromMAC == r.director
	switch {
	case h.flags&flagRST != 0 && !marked:
		return q, Refused
	case h.flags&(flagRST|flagSYN) != 0:
		return q, Reached
	default:
		return attempt{}, Unknown
	}
}
