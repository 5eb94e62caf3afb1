package lan

import (
	"net"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// queueLength is how many packets a socket holds.
const queueLength = 1024

// port is a packet socket.
type port struct {
	process     *Process
	onlyReplies bool
	readable    wakeup.Signal
	queue       []ethernet.ARP
	overflowed  bool
	closed      bool
}

// Listen implements ethernet.Network. A socket for IPv6 receives nothing.
func (p *Process) Listen(_ int, family ethernet.Family) (ethernet.Port, error) {
	return p.open(&port{}, family), nil
}

// ListenForReplies is packetsocket.ListenForReplies.
func (p *Process) ListenForReplies(_ int, family ethernet.Family) (neighbor.ReplyPort, error) {
	return p.open(&port{onlyReplies: true}, family), nil
}

func (p *Process) open(opened *port, family ethernet.Family) *port {
	p.host.segment.mu.Lock()
	defer p.host.segment.mu.Unlock()
	opened.process, opened.readable = p, wakeup.NewSignal()
	if family == ethernet.IPv4 && !p.exited {
		p.host.ports = append(p.host.ports, opened)
	}
	return opened
}

func (p *port) enqueue(packet ethernet.ARP) {
	switch {
	case p.onlyReplies && packet.Op != ethernet.ARPReply:
	case len(p.queue) == queueLength:
		p.overflowed = true
	default:
		p.queue = append(p.queue, packet)
		p.readable.Notify()
	}
}

func (p *port) lock() (unlock func()) {
	p.process.host.segment.mu.Lock()
	return p.process.host.segment.mu.Unlock
}

// Wait implements ethernet.Port.
func (p *port) Wait() error {
	for {
		p.process.Await()
		unlock := p.lock()
		closed, readable := p.closed, len(p.queue) > 0
		unlock()
		if closed {
			return net.ErrClosed
		}
		if readable {
			return nil
		}
		<-p.readable
	}
}

// Receive implements ethernet.Port.
func (p *port) Receive(buf []byte) (int, bool, error) {
	defer p.lock()()
	if len(p.queue) == 0 {
		return 0, false, nil
	}
	frame := p.queue[0].Encode()
	p.queue = p.queue[1:]
	return copy(buf, frame), true, nil
}

// Send implements ethernet.Port. Its callers hold mutexes, so a paused process loses the frame instead of waiting.
func (p *port) Send(frame []byte) error {
	packet, err := ethernet.DecodeARP(frame)
	defer p.lock()()
	if h := p.process.host; err == nil && p.process.runs() {
		h.segment.sendARP(h, packet)
	}
	return err
}

// Overflowed implements neighbor.ReplyPort.
func (p *port) Overflowed() bool {
	defer p.lock()()
	overflowed := p.overflowed
	p.overflowed = false
	return overflowed
}

// Close implements ethernet.Port.
func (p *port) Close() error {
	defer p.lock()()
	h := p.process.host
	h.ports = slices.DeleteFunc(h.ports, func(open *port) bool { return open == p })
	p.closed = true
	p.readable.Notify()
	return nil
}

// Member implements ethernet.Network. Only IPv6 needs multicast.
func (*Process) Member(int) (ethernet.Member, error) { return noMulticast{}, nil }

type noMulticast struct{}

func (noMulticast) Join(netip.Addr) error  { return nil }
func (noMulticast) Leave(netip.Addr) error { return nil }
func (noMulticast) Close() error           { return nil }
