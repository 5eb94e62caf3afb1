// Package lan is one Ethernet segment in memory, for tests in a testing/synctest bubble. It carries real ARP frames.
// IPv4 packets go straight to the host that has their destination address. Start with Segment; a Host is the kernel
// of one machine, and a Process holds the sockets of one program.
package lan

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// A packet takes between one and two times baseDelay.
const baseDelay = 100 * time.Microsecond

// Traffic is a class of packets.
type Traffic uint8

// Gossip is TCP and UDP to or from a gossip port, and Other is the rest of IP.
const (
	ARP Traffic = iota
	Gossip
	Other
)

// Filter reports whether to drop a packet. It must not call the Segment.
type Filter func(from, to *Host, traffic Traffic) bool

// Segment connects hosts. It is safe for concurrent use.
type Segment struct {
	// mu also guards all hosts, processes and sockets. It is never held while a goroutine waits, because
	// the time of a bubble stands still while another one waits for a mutex.
	mu      sync.Mutex
	random  *rand.Rand
	hosts   []*Host
	filters []*Filter
	delay   time.Duration
}

// NewSegment returns an empty Segment. The seed selects its delays and losses.
func NewSegment(seed uint64) *Segment { return &Segment{random: rand.New(rand.NewPCG(seed, 0))} }

// Add connects a running host.
func (s *Segment) Add(name string, addr netip.Addr) *Host {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := &Host{Name: name, Addr: addr, MAC: ethernet.MAC{2, 0, 0, 0, 0, addr.As4()[3]}, segment: s, neighbors: map[netip.Addr]ethernet.MAC{}}
	s.hosts = append(s.hosts, h)
	return h
}

// Hosts returns all hosts.
func (s *Segment) Hosts() []*Host {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.hosts)
}

// Drop drops the packets that match a filter, until heal is called.
func (s *Segment) Drop(filter Filter) (heal func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filters = append(s.filters, &filter)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.filters = slices.DeleteFunc(s.filters, func(f *Filter) bool { return f == &filter })
	}
}

// Separate drops all packets between a group and the other hosts.
func (s *Segment) Separate(group ...*Host) (heal func()) {
	return s.Drop(func(from, to *Host, _ Traffic) bool {
		return slices.Contains(group, from) != slices.Contains(group, to)
	})
}

// Lose drops a share of the packets that some hosts send.
func (s *Segment) Lose(share float64, senders ...*Host) (heal func()) {
	return s.Drop(func(from, _ *Host, _ Traffic) bool {
		return slices.Contains(senders, from) && s.random.Float64() < share
	})
}

// SetDelay adds a delay to every packet.
func (s *Segment) SetDelay(delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay = delay
}

// Passes reports whether a packet would arrive now.
func (s *Segment) Passes(from, to *Host, traffic Traffic) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.passes(from, to, traffic)
}

// passes is Passes for a caller that holds mu, as those of all following methods do. A nil host does not exist.
func (s *Segment) passes(from, to *Host, traffic Traffic) bool {
	if to == nil || from.off || to.off {
		return false
	}
	return !slices.ContainsFunc(s.filters, func(drops *Filter) bool { return (*drops)(from, to, traffic) })
}

func (s *Segment) latency() time.Duration {
	return s.delay + baseDelay + time.Duration(s.random.Int64N(int64(baseDelay)))
}

// transmit calls deliver, under mu, when a packet that is sent now arrives.
func (s *Segment) transmit(deliver func()) { s.deliverAfter(s.latency(), deliver) }

func (s *Segment) deliverAfter(delay time.Duration, deliver func()) {
	time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		deliver()
	})
}

func (s *Segment) owner(addr netip.Addr) *Host {
	if i := slices.IndexFunc(s.hosts, func(h *Host) bool { return h.Addr == addr }); i >= 0 {
		return s.hosts[i]
	}
	return nil
}

func (s *Segment) sendARP(from *Host, packet ethernet.ARP) {
	var receivers []*Host
	for _, to := range s.hosts {
		addressed := packet.Destination == to.MAC || packet.Destination == ethernet.Broadcast
		if addressed && to != from && s.passes(from, to, ARP) {
			receivers = append(receivers, to)
		}
	}
	// A switch keeps the order of a host's frames, which decides what a receiver with a rate limit drops.
	delay := max(s.latency(), time.Until(from.lastARPArrival)+time.Nanosecond)
	from.lastARPArrival = time.Now().Add(delay)
	s.deliverAfter(delay, func() {
		for _, to := range receivers {
			to.receiveARP(packet)
		}
	})
}
