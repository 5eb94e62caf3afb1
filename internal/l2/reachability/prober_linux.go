package reachability

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// tries are made for a service that does not answer, trySpacing apart, each from
	// another port: with most schedulers it goes to another real server.
	tries      = 3
	trySpacing = 500 * time.Millisecond
	// lastWait is how long answers are awaited after the last try.
	lastWait = 1500 * time.Millisecond
)

// Prober opens services on other directors as a client on the segment does.
type Prober struct {
	// Node is the name of this node, for results.
	Node string
	// Interface is the index of the announcement interface, MAC its address.
	Interface int
	MAC       net.HardwareAddr
	// Addresses are the node's own there, with their networks, and no VIPs.
	Addresses []netip.Prefix
	// Present says whether a director's machine answers on the segment at all. It is
	// asked when a service was silent: the silence of a machine that is gone, or of the
	// whole segment, says nothing about a firewall. ARP gets through host firewalls.
	Present func(ctx context.Context, director Director) bool
}

// Director is a director to probe.
type Director struct {
	// Node is the name of its node.
	Node string
	// MAC is its address on the announcement interface.
	MAC net.HardwareAddr
	// IsServer says that it is a real server. One that sends the packet back, as a router does, has
	// not taken it: it lacks the VIP.
	IsServer bool
}

// Probe opens each of the services on a director, and resets the connection before the
// real server's process hears of it. Services that are not TCP's are Unknown, and so are
// those for whose family this node has no address. It takes 2.5 s if one is silent, and
// mostly a few milliseconds if none is. The results are in the order of the services.
//
// It opens its sockets in the network namespace of the calling thread, and needs
// CAP_NET_RAW. The error is the kernel's if a socket cannot be opened, or the context's.
//
// A director does not schedule packets of marked services that come from other
// directors, unless its guard knows them for the sender's own by their hop limit of 255.
// Its host answers them, with a reset if no process listens: that counts as Reached,
// because a firewall would have dropped the packet before.
func (p Prober) Probe(ctx context.Context, director Director, services []netstate.ServiceKey) ([]Result, error) {
	results := make([]Result, len(services))
	now := time.Now()
	for i, service := range services {
		results[i] = Result{Service: service, Director: director.Node, By: p.Node, At: now}
	}
	if len(p.MAC) != 6 || len(director.MAC) != 6 {
		return results, fmt.Errorf("probing %s: %s or %s is no Ethernet address", director.Node, p.MAC, director.MAC)
	}
	for _, six := range []bool{false, true} {
		if err := p.probeFamily(ctx, director, six, results); err != nil {
			return results, fmt.Errorf("probing %s: %w", director.Node, err)
		}
	}
	if p.Present != nil && slices.ContainsFunc(results, Result.silent) && !p.Present(ctx, director) {
		for i := range results {
			if results[i].silent() {
				results[i].State = Unknown
			}
		}
	}
	return results, ctx.Err()
}

func (r Result) silent() bool { return r.State == Dropped }

// probeFamily fills the results of one address family in.
func (p Prober) probeFamily(ctx context.Context, director Director, six bool, results []Result) error {
	source := p.sourceOf(six)
	r := round{results: results, isServer: director.IsServer, director: [6]byte(director.MAC), own: [6]byte(p.MAC), asked: map[uint32]question{}}
	for i, result := range results {
		service := result.Service
		if service.Protocol == netstate.TCP && service.Key.Addr.IsValid() && service.Key.Addr.Is6() == six {
			r.open = append(r.open, i)
		}
	}
	if len(r.open) == 0 || !source.IsValid() {
		return nil
	}
	var ports []uint16
	for range tries {
		port, release, err := reserve(source)
		if err != nil {
			return fmt.Errorf("reserving a port of %s: %w", source, err)
		}
		defer release()
		ports = append(ports, port)
	}
	line, err := listen(p.Interface, six, ports)
	if err != nil {
		return fmt.Errorf("opening a packet socket: %w", err)
	}
	defer line.close()
	return r.run(ctx, line, source, ports)
}

// sourceOf returns the node's address of a family; one of a link only if it has no other.
func (p Prober) sourceOf(six bool) netip.Addr {
	var source netip.Addr
	for _, own := range p.Addresses {
		addr := own.Addr().Unmap().WithZone("")
		if addr.Is6() == six && (!source.IsValid() || source.IsLinkLocalUnicast()) {
			source = addr
		}
	}
	return source
}

// round asks one director for services of one family.
type round struct {
	results []Result
	// open are the indexes of results without an answer.
	open          []int
	director, own [6]byte
	// isServer is Director.IsServer.
	isServer bool
	// asked are the questions by their sequence numbers, by which answers are known.
	asked map[uint32]question
}

// question is a segment that was sent for one of the results.
type question struct {
	segment
	result int
}

func (r *round) run(ctx context.Context, line *line, source netip.Addr, ports []uint16) error {
	for i, port := range ports {
		until := time.Now().Add(trySpacing)
		if i == len(ports)-1 {
			until = time.Now().Add(lastWait)
		}
		r.ask(line, netip.AddrPortFrom(source, port))
		err := line.receive(ctx, until, func(frame []byte) bool {
			r.hear(line, frame)
			return len(r.open) == 0
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("listening: %w", err)
		}
		if len(r.open) == 0 {
			return nil
		}
	}
	r.conclude()
	return nil
}

// ask sends a beginning of a connection for each result that is open.
func (r *round) ask(line *line, from netip.AddrPort) {
	for _, i := range r.open {
		service := r.results[i].Service
		s := segment{
			fromMAC: r.own, toMAC: r.director, flags: flagSYN, seq: rand.Uint32(),
			from: from, to: netip.AddrPortFrom(service.Key.Addr, service.Port),
		}
		// One that is not sent is missing among the questions: see conclude.
		if line.send(s.marshal()) == nil {
			r.asked[s.seq] = question{s, i}
		}
	}
}

// conclude takes for dropped what was asked for with every try, in vain.
func (r *round) conclude() {
	sent := map[int]int{}
	for q := range maps.Values(r.asked) {
		sent[q.result]++
	}
	for _, i := range r.open {
		if sent[i] >= tries {
			r.results[i].State = Dropped
		}
	}
}

// hear reads a frame, and notes the result if it is an answer.
func (r *round) hear(line *line, frame []byte) {
	h, ok := parse(frame)
	if !ok {
		return
	}
	q, state := r.answered(h)
	if state == Unknown {
		return
	}
	if state == Reached {
		// Whoever is waiting for the rest of the handshake is told that none comes.
		end := q.segment
		end.flags, end.seq = flagRST, q.seq+1
		_ = line.send(end.marshal()) // else it gives up by itself
	}
	if i := slices.Index(r.open, q.result); i >= 0 {
		r.open = slices.Delete(r.open, i, i+1)
		r.results[q.result].State = state
	}
}

// answered finds the question that a frame answers, and what the answer is; Unknown if
// it is none.
func (r *round) answered(h heard) (question, State) {
	if q, ok := r.asked[h.seq]; ok && q.from == h.from && q.to == h.to {
		switch {
		case h.prohibited:
			return q, Dropped
		case h.refusal:
			return q, Refused
		case h.fromMAC == r.director && h.flags == flagSYN && r.isServer:
			return q, Refused
		case h.fromMAC == r.director && h.flags == flagSYN:
			return q, Reached // IPVS has chosen a server of this node
		}
		return question{}, Unknown
	}
	q, ok := r.asked[h.ack-1]
	if !ok || h.refusal || h.flags&flagACK == 0 || q.from != h.to || q.to != h.from {
		return question{}, Unknown
	}
	marked := r.results[q.result].Service.Marked && h.fromMAC == r.director
	switch {
	case h.flags&flagRST != 0 && !marked:
		return q, Refused
	case h.flags&(flagRST|flagSYN) != 0:
		return q, Reached
	default:
		return question{}, Unknown
	}
}
