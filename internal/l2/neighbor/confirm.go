package neighbor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// Confirm divides its timeout into confirmSteps, and sends requests in the first confirmRounds of them.
	confirmSteps  = 5
	confirmRounds = 4
	// suspectRequests is how many requests a silent suspect gets in each round after the first. If a link
	// loses 30% of its frames in each direction, a live host misses all of them once in 400,000 probes.
	suspectRequests = 6
)

// Suspicion gives some targets of Confirm a role.
type Suspicion struct {
	// Suspect has the addresses of the host that may be down.
	Suspect []netip.Addr
	// References are other hosts. They are probed only while the suspect is silent.
	References []netip.Addr
	// Routers are like References. They have at least 100 ms until one of them has replied, because routers answer slowly.
	Routers []netip.Addr
	// Timeout is how long the suspect has to reply. References have at least 100 ms, until one has replied.
	Timeout time.Duration
}

// Confirm is Probe for a host that is suspected often, and usually in error. A target gets no further request once it
// has replied. The error is never ErrStalled: replies wait in the socket, so a pause cannot drop those of one host
// alone. The caller must distrust a result that spans a pause and has no reply.
func (p *Prober) Confirm(ctx context.Context, targets []netip.Addr, suspicion Suspicion) (Result, error) {
	suspicion.Suspect = ethernet.NormalizeAll(suspicion.Suspect)
	suspicion.Routers = ethernet.NormalizeAll(suspicion.Routers)
	suspicion.References = slices.Concat(ethernet.NormalizeAll(suspicion.References), suspicion.Routers)
	found, err := p.probe(ctx, targets, func(ctx context.Context, s *session, targets []netip.Addr) (Result, error) {
		return p.confirm(ctx, s, targets, suspicion)
	})
	if err != nil {
		return found, fmt.Errorf("probing on %s: %w", p.name, err)
	}
	return found, nil
}

func (p *Prober) confirm(ctx context.Context, s *session, targets []netip.Addr, suspicion Suspicion) (Result, error) {
	found := newResult(p.clock())
	for step := 0; step < confirmSteps || suspicion.awaitsReference(targets, found); step++ {
		for _, target := range suspicion.requests(step, targets, found) {
			if err := s.request(target, ethernet.MAC{}); err != nil {
				return Result{}, err
			}
		}
		if err := p.waitUntil(ctx, s, suspicion.endOf(step, found.Begun, p.clock())); err != nil {
			return Result{}, err
		}
		found.Ended = p.clock()
		if err := found.collect(s, targets); err != nil {
			return Result{}, err
		}
	}
	return found, nil
}

// endOf returns when a step ends. Late steps catch up, but the last requests still get time for their replies.
func (s Suspicion) endOf(step int, begun, now time.Duration) time.Duration {
	length := s.Timeout / confirmSteps
	due := begun + length*time.Duration(step+1)
	if step == confirmRounds-1 {
		return max(due, now+length/2)
	}
	return due
}

func (s Suspicion) awaitsReference(targets []netip.Addr, found Result) bool {
	// The hosts may be on another link than the targets.
	probed := func(host netip.Addr) bool { return slices.Contains(targets, host) }
	answered := func(target netip.Addr) bool { return len(found.Answers[target]) > 0 }
	lacksAny := slices.ContainsFunc(s.References, probed) && len(found.Answers) == 0
	routersSilent := slices.ContainsFunc(s.Routers, probed) && !slices.ContainsFunc(s.Routers, answered)
	lacksRouter := routersSilent && !slices.ContainsFunc(s.Suspect, answered)
	lacksReply := lacksAny || lacksRouter
	return lacksReply && found.Ended < found.Begun+probeTimeout
}

// requests returns the targets of one step. Repetitions come last, because a switch may limit the rate.
func (s Suspicion) requests(step int, targets []netip.Addr, found Result) []netip.Addr {
	if step >= confirmRounds {
		return nil
	}
	answered := func(target netip.Addr) bool { return len(found.Answers[target]) > 0 }
	// Most suspicions are only a late heartbeat, and switches limit the rate of ARP. The reference hosts and the
	// repetitions therefore wait until the suspect has missed its first request.
	silent := step > 0 && !slices.ContainsFunc(s.Suspect, answered)
	var suspect, others []netip.Addr
	for _, target := range targets {
		switch {
		case answered(target):
		case slices.Contains(s.Suspect, target):
			suspect = append(suspect, target)
		case silent || !slices.Contains(s.References, target):
			others = append(others, target)
		}
	}
	switch {
	case step == 0:
		return slices.Concat(suspect, others)
	case silent && len(suspect) > 0:
		return slices.Concat(suspect, others, slices.Repeat(suspect, max(suspectRequests/len(suspect)-1, 0)))
	default:
		return others
	}
}
