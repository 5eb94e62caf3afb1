package neighbor

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// round is the time between two questions to each host that is attended to.
	round = 300 * time.Millisecond
	// silentRounds is after how many of them without an answer a host is gone.
	silentRounds = 3
	// unwanted is after what time without a call of Present a host is asked no more.
	unwanted = 10 * time.Second
)

// attendance is what is known of the hosts that are attended to.
type attendance struct {
	mu    sync.Mutex
	hosts map[netip.Addr]*host
}

// host is one of them.
type host struct {
	// mac is where it answered from; zero if it never did.
	mac ethernet.MAC
	// asked counts the questions since its last answer, silent says that all of them have
	// had time for one, and are too many.
	asked  int
	silent bool
	// wanted is when somebody last wanted to know.
	wanted time.Duration
}

// Present says whether a host answers for its address on the segment. Attend asks it from the
// first call on, for as long as calls come. Until it has answered, or been silent for a
// second, that is not known. This machine's own addresses always answer.
func (p *Prober) Present(addr netip.Addr) (there, known bool) {
	addr, ok := ethernet.Normalize(addr)
	if !ok {
		return false, true
	}
	p.mu.Lock()
	own := slices.ContainsFunc(p.own, func(prefix netip.Prefix) bool { return prefix.Addr() == addr })
	p.mu.Unlock()
	if own {
		return true, true
	}
	a := &p.attendance
	a.mu.Lock()
	defer a.mu.Unlock()
	h := a.hosts[addr]
	if h == nil {
		if a.hosts == nil {
			a.hosts = map[netip.Addr]*host{}
		}
		h = &host{}
		a.hosts[addr] = h
	}
	h.wanted = p.clock()
	return !h.silent, h.silent || !h.mac.IsZero()
}

// MonitorLiveness asks the hosts of Present until ctx ends, each by itself: only one that is silent, or
// not known yet, costs a broadcast. It opens its sockets in the network namespace of its
// caller's thread.
func (p *Prober) MonitorLiveness(ctx context.Context) {
	ticker := time.NewTicker(round)
	defer ticker.Stop()
	var asking *run
	defer func() { asking.close() }()
	for due := p.clock() + round; ; due += round {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := p.clock()
		late := now-due > stallLimit
		due = now
		if asking = p.renewed(asking); asking == nil {
			p.attendance.forget()
			continue
		}
		p.hear(asking)
		p.askHosts(asking, now, late)
	}
}

// renewed returns what to ask with: the sockets of before while the interface is the same, nil
// while it is not ready.
func (p *Prober) renewed(before *run) *run {
	p.mu.Lock()
	same := before != nil && before.changes == p.changes
	own := p.own
	p.mu.Unlock()
	if same {
		before.own = own
		return before
	}
	before.close()
	next, err := p.begin(nil)
	if err != nil {
		return nil
	}
	return next
}

// forget has nothing known any more: silence says nothing while nobody can be asked.
func (a *attendance) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, h := range a.hosts {
		h.mac, h.asked, h.silent = ethernet.MAC{}, 0, false
	}
}

// hear takes in the answers that came.
func (p *Prober) hear(with *run) {
	buf := make([]byte, ethernet.FrameLimit)
	for f, port := range with.ports {
		for {
			n, any, err := port.Receive(buf)
			if err != nil || !any {
				break
			}
			target, station := with.answer(f, buf[:n])
			p.attendance.answered(target, station)
		}
	}
}

func (a *attendance) answered(target netip.Addr, station ethernet.MAC) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if h := a.hosts[target]; h != nil {
		h.mac, h.asked, h.silent = station, 0, false
	}
}

// askHosts judges each host by the questions of before, and asks again. A round that came late
// judges nobody: this process may have stood still.
func (p *Prober) askHosts(with *run, now time.Duration, late bool) {
	a := &p.attendance
	a.mu.Lock()
	defer a.mu.Unlock()
	for addr, h := range a.hosts {
		if now-h.wanted > unwanted {
			delete(a.hosts, addr)
			continue
		}
		h.silent = h.silent || !late && h.asked >= silentRounds
		port, err := with.port(ethernet.FamilyOf(addr))
		if err != nil {
			continue
		}
		source := ethernet.SourceFor(addr, with.own)
		frame := ethernet.Question(with.link.MAC, source, addr)
		// A machine that was replaced has another MAC address.
		if source.IsValid() && !h.mac.IsZero() && h.asked < silentRounds-1 {
			frame = ethernet.Directed(with.link.MAC, source, addr, h.mac)
		}
		if port.Send(frame) == nil && !late {
			h.asked++
		}
	}
}

// port returns the socket of a family, opened when it is first needed.
func (r *run) port(f ethernet.Family) (ethernet.Port, error) {
	if r.ports[f] == nil {
		port, err := r.p.listen(r.link.Index, f)
		if err != nil {
			return nil, err
		}
		r.ports[f] = port
	}
	return r.ports[f], nil
}
