package checks

import (
	"errors"
	"net/netip"
	"sync"
	"time"
)

const (
	// confirmationInterval is how long a passed probe is valid while the node keeps answering ARP or NDP.
	confirmationInterval = 4 * time.Second
	// toleratedFailures leave an agent a second to restore flushed rules. Removing the node would end
	// its open connections.
	toleratedFailures = 2
)

// Delivery is the result of a DeliveryProbe.
type Delivery int

// The results. A firewall may cause Unanswered, and so does the rate limit of ICMP errors.
const (
	Unanswered Delivery = iota
	RulesPresent
	RulesMissing
)

// DeliveryProbe probes the rules of the node with a delivery address. own is true for this director's node.
type DeliveryProbe func(to netip.AddrPort, own bool) Delivery

// nodeState is what probes have shown about a node's rules.
type nodeState struct {
	// answers is set once a probe has had a reply, which makes silence meaningful.
	answers bool
	// passedAt is zero if the node may have rebooted since its last probe.
	passedAt time.Time
	failures int
}

// record reports whether the node can deliver connections after a probe.
func (n *nodeState) record(result Delivery, now time.Time) bool {
	n.answers = n.answers || result != Unanswered
	inService := !n.passedAt.IsZero()
	// Silence alone removes no node, or a new firewall rule could remove all of them.
	if result == RulesPresent || result == Unanswered && (!n.answers || inService && n.failures == 0) {
		n.passedAt = now
		n.failures = 0
		return true
	}
	n.failures++
	return inService && n.failures <= toleratedFailures
}

// nodeStates is safe for concurrent use. The zero value is ready.
type nodeStates struct {
	mu    sync.Mutex
	nodes map[netip.Addr]nodeState
}

func (s *nodeStates) get(node netip.Addr) nodeState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[node]
}

func (s *nodeStates) set(node netip.Addr, next nodeState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.nodes = map[netip.Addr]nodeState{}
	}
	s.nodes[node] = next
}

// lost records that a node has stopped answering, so that it must pass a probe before it returns.
func (s *nodeStates) lost(node netip.Addr) { s.set(node, nodeState{answers: s.get(node).answers}) }

// verify calls probe unless the node has passed it recently.
func (s *nodeStates) verify(node netip.Addr, probe func() Delivery) error {
	n := s.get(node)
	if time.Since(n.passedAt) < confirmationInterval {
		return nil
	}
	delivers := n.record(probe(), time.Now())
	s.set(node, n)
	if !delivers {
		return errors.New("it has no rules for its pods; check that its agent is running")
	}
	return nil
}
