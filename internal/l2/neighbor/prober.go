package neighbor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// Each target gets several requests, because a request or its reply can be lost.
	requestsPerTarget = 3
	requestInterval   = 30 * time.Millisecond
	// A probe waits for replies until probeTimeout after the first request, and at least
	// lastReplyTimeout after the last.
	probeTimeout     = 100 * time.Millisecond
	lastReplyTimeout = probeTimeout - (requestsPerTarget-1)*requestInterval
	// Probes beyond maxConcurrentProbes wait.
	maxConcurrentProbes = 8
	// maxStall is the longest pause of this process that a probe tolerates. After a longer one,
	// replies may have been lost.
	maxStall = liveness.MaxPause
)

// MaxTargets is the maximum number of targets of one probe. Each costs three broadcasts.
const MaxTargets = 64

var (
	// ErrNotReady means that the interface was down, missing or replaced before the probe ended.
	ErrNotReady = errors.New("the interface is not ready")
	// ErrStalled means that this process was paused during the probe.
	ErrStalled = errors.New("the process stalled during the probe")
)

// Link is the state of the interface. The zero Link means that it does not exist.
type Link struct {
	Index int
	MAC   ethernet.MAC
	// Up is true if the interface is up and has carrier.
	Up bool
}

// Prober sends probes on one interface. All methods are safe for concurrent use.
type Prober struct {
	name   string
	clock  func() time.Duration
	listen func(index int, f ethernet.Family) (ReplyPort, error)
	// slots is a semaphore for running probes.
	slots chan struct{}

	mu   sync.Mutex
	link Link
	// linkVersion is incremented whenever link changes.
	linkVersion uint64
	own         []netip.Prefix
}

// New returns a Prober for the named interface. It is not ready until SetLink is called. The clock
// must advance while the host is suspended.
func New(name string, clock func() time.Duration) *Prober {
	return NewWith(name, clock, func(index int, f ethernet.Family) (ReplyPort, error) { return packetsocket.ListenForReplies(index, f) })
}

// NewWith is New with another source of sockets.
func NewWith(name string, clock func() time.Duration, listen func(index int, f ethernet.Family) (ReplyPort, error)) *Prober {
	return &Prober{name: name, clock: clock, listen: listen, slots: make(chan struct{}, maxConcurrentProbes)}
}

// SetLink sets the state of the interface. Call it on every change.
func (p *Prober) SetLink(link Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if link != p.link {
		p.link = link
		p.linkVersion++
	}
}

// SetOwn sets the node's own addresses on the interface. They must not include VIPs, because
// neighbors cache the source address of a request.
func (p *Prober) SetOwn(own []netip.Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.own = own
}

// Result is the outcome of a probe.
type Result struct {
	// Answers lists the sorted MAC addresses that replied for each target. Targets without a reply
	// are omitted.
	Answers map[netip.Addr][]ethernet.MAC
	// ByRules has the MAC address of a lone director whose nftables rules replied for a target.
	ByRules map[netip.Addr]ethernet.MAC
	// Begun and Ended are the start and end of the probe on the Prober's clock.
	Begun, Ended time.Duration
}

func newResult(begun time.Duration) Result {
	return Result{Answers: map[netip.Addr][]ethernet.MAC{}, ByRules: map[netip.Addr]ethernet.MAC{}, Begun: begun}
}

// Answered reports whether the host with the given MAC address replied for target.
func (p Result) Answered(target netip.Addr, by ethernet.MAC) bool {
	target, _ = ethernet.Normalize(target)
	return slices.Contains(p.Answers[target], by)
}

// collect adds the queued replies for the targets.
func (p Result) collect(s *session, targets []netip.Addr) error {
	return s.readReplies(func(target netip.Addr, sender ethernet.MAC, marked bool) {
		if marked {
			p.ByRules[target] = sender
		}
		i, seen := slices.BinarySearchFunc(p.Answers[target], sender, ethernet.MAC.Compare)
		if !seen && slices.Contains(targets, target) {
			p.Answers[target] = slices.Insert(p.Answers[target], i, sender)
		}
	})
}

// Probe sends three requests for each target within 60 ms, and returns the hosts that replied
// within 100 ms, except this node. It opens its sockets in the network namespace of the calling
// thread.
//
// Requests are sent from an address of the node. Switches with ARP inspection drop requests from
// 0.0.0.0, and a host that has just acquired the target would treat them as a conflict and release
// it. Only a node without an address of the family omits the source (RFC 5227, 2.1.1; RFC 4862,
// 5.4.2).
//
// The error is ErrNotReady, ErrStalled, a socket error or the context's. A missing reply is
// meaningful only if the error is nil. With ErrStalled, the replies received so far are returned
// too.
func (p *Prober) Probe(ctx context.Context, targets []netip.Addr) (Result, error) {
	found, err := p.probe(ctx, targets, p.exchange)
	if err != nil {
		return found, fmt.Errorf("probing on %s: %w", p.name, err)
	}
	return found, nil
}

// exchanger sends requests for the targets, and collects the replies.
type exchanger func(ctx context.Context, s *session, targets []netip.Addr) (Result, error)

func (p *Prober) probe(ctx context.Context, targets []netip.Addr, exchange exchanger) (Result, error) {
	targets, err := normalizeTargets(targets)
	if err != nil {
		return Result{}, err
	}
	select {
	case <-ctx.Done():
		return Result{}, ctx.Err()
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	}
	s := p.newSession()
	if s == nil {
		return Result{}, ErrNotReady
	}
	defer s.close()
	for _, target := range targets {
		if _, err := s.port(target); err != nil {
			return Result{}, err
		}
	}
	return exchange(ctx, s, targets)
}

// normalizeTargets returns the distinct targets that can belong to a host.
func normalizeTargets(targets []netip.Addr) ([]netip.Addr, error) {
	if len(targets) > MaxTargets {
		return nil, fmt.Errorf("%d targets exceed the limit of %d", len(targets), MaxTargets)
	}
	var distinct []netip.Addr
	for _, target := range ethernet.NormalizeAll(targets) {
		if !slices.Contains(distinct, target) {
			distinct = append(distinct, target)
		}
	}
	if len(distinct) == 0 {
		return nil, errors.New("no target is a unicast address")
	}
	return distinct, nil
}

// newSession returns a session for the current link, or nil if the link is not ready.
func (p *Prober) newSession() *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.link.Index == 0 || !p.link.Up || !p.link.MAC.IsUnicast() {
		return nil
	}
	return &session{listen: p.listen, ports: map[ethernet.Family]ReplyPort{}, link: p.link, linkVersion: p.linkVersion, own: p.own}
}

// exchange sends the requests of a probe and collects the replies.
func (p *Prober) exchange(ctx context.Context, s *session, targets []netip.Addr) (Result, error) {
	start := p.clock()
	sent, stalled := start, false
	for i := 0; i < requestsPerTarget && !stalled; i++ {
		due := max(sent, start+time.Duration(i)*requestInterval)
		if err := p.waitUntil(ctx, s, due); err != nil {
			return Result{}, err
		}
		for _, target := range targets {
			if err := s.request(target, ethernet.MAC{}); err != nil {
				return Result{}, err
			}
		}
		sent = p.clock()
		stalled = sent-due > maxStall
	}
	end := max(start+probeTimeout, sent+lastReplyTimeout)
	if err := p.waitUntil(ctx, s, end); err != nil {
		return Result{}, err
	}
	found := newResult(start)
	found.Ended = p.clock()
	switch err := found.collect(s, targets); {
	case err != nil:
		return Result{}, err
	case stalled || found.Ended-end > maxStall:
		return found, ErrStalled
	default:
		return found, nil
	}
}

// waitUntil sleeps until the clock reaches due. It returns ErrNotReady if the link has changed since
// the session began.
func (p *Prober) waitUntil(ctx context.Context, s *session, due time.Duration) error {
	if !wakeup.Sleep(ctx, due-p.clock()) {
		return ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.linkVersion != s.linkVersion {
		return ErrNotReady
	}
	return nil
}
