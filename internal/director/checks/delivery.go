package checks

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

const (
	// confirmationInterval is how long a passed probe is valid while the node keeps answering.
	confirmationInterval = 4 * time.Second
	// toleratedFailures leave an agent a second to restore flushed rules. Removing the node would end
	// its open connections.
	toleratedFailures = 2
)

var errNoRules = errors.New("it has no rules for its pods; check that its agent is running")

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
	// unanswered counts the probes since the last sign of life, and suspect means that they were too many.
	unanswered int
	suspect    bool
	// echoBlocked means that the node has replied to TCP since it stopped answering echo requests.
	echoBlocked bool
}

// record reports whether the node can deliver connections after a probe.
func (n *nodeState) record(result Delivery, now time.Time) bool {
	n.answers = n.answers || result != Unanswered
	inService := !n.passedAt.IsZero()
	// Silence says nothing about the rules.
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
	nodes map[health.Target]nodeState
}

func (s *nodeStates) get(node health.Target) nodeState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[node]
}

func (s *nodeStates) set(node health.Target, next nodeState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.nodes = map[health.Target]nodeState{}
	}
	s.nodes[node] = next
}

// lost records that a node has stopped answering, so that it must pass a probe before it returns.
func (s *nodeStates) lost(node health.Target) { s.set(node, nodeState{answers: s.get(node).answers}) }

// verify calls probe unless the node has passed it recently.
func (s *nodeStates) verify(node health.Target, probe func() Delivery) error {
	n := s.get(node)
	if time.Since(n.passedAt) < confirmationInterval {
		return nil
	}
	delivers := n.record(probe(), time.Now())
	s.set(node, n)
	if !delivers {
		return errNoRules
	}
	return nil
}
