package lan

import (
	"net/netip"
	"slices"
)

// Process holds the sockets of one program on a host.
//
// Goroutines cannot be stopped from outside. Those of a paused process therefore run until they call Await, and
// those of a process that has exited run without any effect on the network.
type Process struct {
	host *Host
	// resumed is nil unless the process is paused.
	resumed chan struct{}
	exited  bool
}

// NewProcess returns a running Process.
func (h *Host) NewProcess() *Process { return &Process{host: h} }

// Pause stops the process as SIGSTOP does. Its sockets queue what arrives, and the kernel still accepts connections.
func (p *Process) Pause() {
	p.host.segment.mu.Lock()
	defer p.host.segment.mu.Unlock()
	if p.runs() {
		p.resumed = make(chan struct{})
	}
}

// Resume ends a pause.
func (p *Process) Resume() {
	p.host.segment.mu.Lock()
	defer p.host.segment.mu.Unlock()
	p.resume()
}

func (p *Process) resume() {
	if p.resumed == nil {
		return
	}
	close(p.resumed)
	p.resumed = nil
	if l := p.host.listener; l != nil && l.process == p {
		l.flush()
	}
}

// Exit closes all sockets of the process.
func (p *Process) Exit() {
	h := p.host
	h.segment.mu.Lock()
	defer h.segment.mu.Unlock()
	p.exited = true
	h.ports = slices.DeleteFunc(h.ports, func(open *port) bool { return open.process == p })
	if h.listener != nil && h.listener.process == p {
		h.listener = nil
	}
	p.resume()
}

// Await blocks while the process is paused, and reports whether it did. The caller must hold no mutex.
func (p *Process) Await() (wasPaused bool) {
	p.host.segment.mu.Lock()
	resumed := p.resumed
	p.host.segment.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
	return resumed != nil
}

// Runs reports whether the process is neither paused nor has exited.
func (p *Process) Runs() bool {
	p.host.segment.mu.Lock()
	defer p.host.segment.mu.Unlock()
	return p.runs()
}

func (p *Process) runs() bool { return !p.exited && p.resumed == nil }

// Exited reports whether Exit has been called.
func (p *Process) Exited() bool {
	p.host.segment.mu.Lock()
	defer p.host.segment.mu.Unlock()
	return p.exited
}

// Pinger is a socket for echo requests, like ping.Sockets. No method blocks.
type Pinger struct {
	process *Process
	replies []netip.Addr
}

// NewPinger opens a Pinger.
func (p *Process) NewPinger() *Pinger { return &Pinger{process: p} }

// Send sends an echo request.
func (p *Pinger) Send(addr netip.Addr, _ int) error {
	from, s := p.process.host, p.process.host.segment
	s.mu.Lock()
	defer s.mu.Unlock()
	if to := s.owner(addr); p.process.runs() && s.passes(from, to, Other) {
		s.transmit(func() {
			if s.passes(to, from, Other) {
				s.transmit(func() { p.replies = append(p.replies, addr) })
			}
		})
	}
	return nil
}

// Replies calls handle for each reply since the last call. The socket never overflows.
func (p *Pinger) Replies(handle func(netip.Addr)) (overflowed bool) {
	s := p.process.host.segment
	s.mu.Lock()
	replies := p.replies
	p.replies = nil
	s.mu.Unlock()
	for _, addr := range replies {
		handle(addr)
	}
	return false
}

// Close discards the queued replies.
func (p *Pinger) Close() { p.Replies(func(netip.Addr) {}) }
