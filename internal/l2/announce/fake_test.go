package announce

import (
	"bytes"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// fakeNetwork implements ethernet.Network in memory.
type fakeNetwork struct {
	mu      sync.Mutex
	ports   []*fakePort
	members []*fakeMember
	// err, if set, is returned by Listen and Join.
	err error
	// capacity limits the groups per socket; 0 means unlimited.
	capacity int
}

func (n *fakeNetwork) Listen(index int, f ethernet.Family) (ethernet.Port, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return nil, n.err
	}
	p := &fakePort{index: index, family: f}
	p.arrived = sync.NewCond(&p.mu)
	n.ports = append(n.ports, p)
	return p, nil
}

func (n *fakeNetwork) Member(index int) (ethernet.Member, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := &fakeMember{network: n, index: index, groups: map[netip.Addr]bool{}}
	n.members = append(n.members, m)
	return m, nil
}

func (n *fakeNetwork) setError(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err = err
}

// open returns the open port of a family, or nil.
func (n *fakeNetwork) open(f ethernet.Family) *fakePort {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.ports {
		if p.family == f && !p.isClosed() {
			return p
		}
	}
	return nil
}

// groups returns the groups that an interface has joined.
func (n *fakeNetwork) groups(index int) []netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	in := map[netip.Addr]bool{}
	for _, m := range n.members {
		if m.index == index {
			maps.Copy(in, m.groups)
		}
	}
	return slices.SortedFunc(maps.Keys(in), netip.Addr.Compare)
}

// fakePort is a packet socket in memory.
type fakePort struct {
	index  int
	family ethernet.Family

	mu      sync.Mutex
	arrived *sync.Cond
	queue   [][]byte
	sent    [][]byte
	closed  bool
	failed  error
	// sendErr is returned by Send. onReceive is called for each received frame, without the lock.
	sendErr   error
	onReceive func()
	// capacity is the number of frames that Send still accepts, if limited is set.
	capacity int
	limited  bool
}

// setCapacity makes Send accept only this many more frames.
func (p *fakePort) setCapacity(frames int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.capacity, p.limited = frames, true
}

func (p *fakePort) Wait() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.queue) == 0 && !p.closed && p.failed == nil {
		p.arrived.Wait()
	}
	if p.closed {
		return os.ErrClosed
	}
	return nil
}

func (p *fakePort) Receive(buf []byte) (int, bool, error) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return 0, false, os.ErrClosed
	}
	if p.failed != nil || len(p.queue) == 0 {
		defer p.mu.Unlock()
		return 0, false, p.failed
	}
	n := copy(buf, p.queue[0])
	p.queue = p.queue[1:]
	called := p.onReceive
	p.mu.Unlock()
	if called != nil {
		called()
	}
	return n, true, nil
}

func (p *fakePort) Send(frame []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sendErr != nil {
		return p.sendErr
	}
	if p.limited && p.capacity == 0 {
		return ethernet.ErrQueueFull
	}
	p.capacity--
	p.sent = append(p.sent, bytes.Clone(frame))
	return nil
}

func (p *fakePort) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return errors.New("closed twice")
	}
	p.closed = true
	p.arrived.Broadcast()
	return nil
}

func (p *fakePort) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// deliver queues frames for Receive.
func (p *fakePort) deliver(frames ...[]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, frames...)
	p.arrived.Broadcast()
}

// fail makes Receive return err.
func (p *fakePort) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed = err
	p.arrived.Broadcast()
}

// take returns the frames sent since the previous call.
func (p *fakePort) take() [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	sent := p.sent
	p.sent = nil
	return sent
}

// fakeMember is an IPv6 socket that joins groups.
type fakeMember struct {
	network *fakeNetwork
	index   int
	groups  map[netip.Addr]bool
	closed  bool
}

func (m *fakeMember) Join(group netip.Addr) error {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	switch {
	case m.network.err != nil:
		return m.network.err
	case m.groups[group]:
		return errors.New("joined twice")
	case m.network.capacity > 0 && len(m.groups) >= m.network.capacity:
		return errors.New("no memory for options")
	}
	m.groups[group] = true
	return nil
}

func (m *fakeMember) Leave(group netip.Addr) error {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	if !m.groups[group] {
		return errors.New("not joined")
	}
	delete(m.groups, group)
	return nil
}

func (m *fakeMember) Close() error {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	m.groups, m.closed = nil, true
	return nil
}
