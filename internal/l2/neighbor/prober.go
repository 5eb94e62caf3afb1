package neighbor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// questions are asked for each target, spacing apart: one may be lost, and its
	// answer too.
	questions = 3
	spacing   = 30 * time.Millisecond
	// patience is how long after the first question answers are awaited, and tail how
	// long after the last one at least.
	patience = 100 * time.Millisecond
	tail     = patience - (questions-1)*spacing
	// atOnce is how many probes run side by side; more wait their turn.
	atOnce = 8
	// stallLimit is for how long this process may stand still during a probe: an
	// answer may have been lost meanwhile.
	stallLimit = 150 * time.Millisecond
)

// Limit is how many targets one probe can have. Each is asked for by broadcast,
// three times.
const Limit = 64

var (
	// ErrNotReady says that the interface was down, gone or replaced before the probe
	// ended: silence is no sign then.
	ErrNotReady = errors.New("the interface is not ready")
	// ErrStalled says that this process stood still during the probe: silence is no
	// sign then either.
	ErrStalled = errors.New("stood still while probing")
)

// Link is the state of the interface. The zero Link does not exist.
type Link struct {
	Index int
	MAC   ethernet.MAC
	// Up says that it is up and has carrier.
	Up bool
}

// Prober asks on one interface. All methods are safe for concurrent use.
type Prober struct {
	name   string
	clock  func() time.Duration
	listen func(index int, f ethernet.Family) (ethernet.Port, error)
	// slots holds a value for each probe that runs.
	slots chan struct{}

	mu   sync.Mutex
	link Link
	// changes counts what happened to the link.
	changes uint64
	own     []netip.Prefix

	attendance attendance
}

// New returns a Prober for the interface of this name, which is not ready until
// SetLink says so. The clock has to go on while the machine is suspended.
func New(name string, clock func() time.Duration) *Prober {
	return &Prober{name: name, clock: clock, listen: ethernet.Sockets{}.Listen, slots: make(chan struct{}, atOnce)}
}

// SetLink tells the state of the interface, again whenever it changes.
func (p *Prober) SetLink(link Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if link != p.link {
		p.link = link
		p.changes++
	}
}

// SetOwn says which addresses the node itself has on the interface, with their
// networks. VIPs must not be among them: who is asked from one learns that it is here.
func (p *Prober) SetOwn(own []netip.Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.own = own
}

// Probed is what a probe found.
type Probed struct {
	// Answers are the stations that answered for each target, in order. A target
	// that nobody answered for is not in it.
	Answers map[netip.Addr][]ethernet.MAC
	// Begun and Ended are when the probe was, by the Prober's clock: it was sent and
	// answered in between.
	Begun, Ended time.Duration
}

// Answered says whether the station answered for the target.
func (p Probed) Answered(target netip.Addr, by ethernet.MAC) bool {
	target, _ = ethernet.Normalize(target)
	return slices.Contains(p.Answers[target], by)
}

// Probe asks the segment who has each of the targets, three times within 60 ms, and
// returns who answered within 100 ms. Answers of this machine do not count. It opens
// its sockets in the network namespace of its caller's thread.
//
// Questions are sent from an address of the node, since switches that inspect ARP drop
// those from 0.0.0.0, and a host that has just begun to use a target would take them
// for a rival's and give it up. Only a node without any address of the family on the
// interface asks without a sender (RFC 5227, 2.1.1; RFC 4862, 5.4.2).
//
// The error is ErrNotReady, ErrStalled, the kernel's or the context's. A missing
// answer means silence only if it is nil. With ErrStalled the answers that came are
// returned too.
func (p *Prober) Probe(ctx context.Context, targets []netip.Addr) (Probed, error) {
	found, err := p.probe(ctx, targets)
	if err != nil {
		return found, fmt.Errorf("probing on %s: %w", p.name, err)
	}
	return found, nil
}

func (p *Prober) probe(ctx context.Context, targets []netip.Addr) (Probed, error) {
	wanted, err := stations(targets)
	if err != nil {
		return Probed{}, err
	}
	select {
	case <-ctx.Done():
		return Probed{}, ctx.Err()
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	}
	r, err := p.begin(wanted)
	if err != nil {
		return Probed{}, err
	}
	defer r.close()
	due := r.begun
	for i := range questions {
		due = max(due, r.begun+time.Duration(i)*spacing)
		due, err = r.ask(ctx, due)
		if errors.Is(err, ErrStalled) {
			// Who was asked only now gets the time that it takes to answer.
			if late := r.until(ctx, p.clock()+tail); late != nil {
				return Probed{}, late
			}
			found, _ := r.heard()
			return found, err
		}
		if err != nil {
			return Probed{}, err
		}
	}
	return r.end(ctx, max(r.begun+patience, due+tail))
}

// stations returns the targets that a station can have, as packets have them.
func stations(targets []netip.Addr) ([]netip.Addr, error) {
	if len(targets) > Limit {
		return nil, fmt.Errorf("%d targets at once, of %d", len(targets), Limit)
	}
	var all []netip.Addr
	for _, target := range targets {
		if target, ok := ethernet.Normalize(target); ok && !slices.Contains(all, target) {
			all = append(all, target)
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no address that a station can have")
	}
	return all, nil
}

// run is one probe.
type run struct {
	p       *Prober
	targets []netip.Addr
	ports   map[ethernet.Family]ethernet.Port
	// link, own and changes are the Prober's when it began.
	link    Link
	own     []netip.Prefix
	changes uint64
	begun   time.Duration
	answers map[netip.Addr]map[ethernet.MAC]struct{}
}

// begin opens the sockets, so that nothing older than the probe is in them.
func (p *Prober) begin(targets []netip.Addr) (*run, error) {
	p.mu.Lock()
	r := &run{p: p, targets: targets, ports: map[ethernet.Family]ethernet.Port{}, link: p.link, own: p.own, changes: p.changes}
	p.mu.Unlock()
	if r.link.Index == 0 || !r.link.Up || !r.link.MAC.IsStation() {
		return nil, ErrNotReady
	}
	for _, target := range targets {
		f := ethernet.FamilyOf(target)
		if r.ports[f] != nil {
			continue
		}
		port, err := p.listen(r.link.Index, f)
		if err != nil {
			r.close()
			return nil, fmt.Errorf("opening the packet socket for IPv%d: %w", f, err)
		}
		r.ports[f] = port
	}
	r.begun, r.answers = p.clock(), map[netip.Addr]map[ethernet.MAC]struct{}{}
	return r, nil
}

// close closes the sockets, for which the kernel waits until no CPU uses them. A run that is nil
// has none.
func (r *run) close() {
	if r == nil {
		return
	}
	for _, port := range r.ports {
		go func() { _ = port.Close() }() // nothing was written that could be lost
	}
}

// ask asks once for each target when that is due, and returns when it was.
func (r *run) ask(ctx context.Context, due time.Duration) (time.Duration, error) {
	if err := r.until(ctx, due); err != nil {
		return 0, err
	}
	for _, target := range r.targets {
		frame := ethernet.Question(r.link.MAC, ethernet.SourceFor(target, r.own), target)
		if err := r.ports[ethernet.FamilyOf(target)].Send(frame); err != nil {
			return 0, err
		}
	}
	now := r.p.clock()
	if now-due > stallLimit {
		return 0, ErrStalled
	}
	return now, nil
}

// until waits for a time of the clock, and says whether the interface is still the same.
func (r *run) until(ctx context.Context, due time.Duration) error {
	timer := time.NewTimer(due - r.p.clock())
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
	}
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	if r.p.changes != r.changes {
		return ErrNotReady
	}
	return nil
}

// end returns what came of the probe when it is over. What is in the sockets by then
// came in time.
func (r *run) end(ctx context.Context, due time.Duration) (Probed, error) {
	if err := r.until(ctx, due); err != nil {
		return Probed{}, err
	}
	found, err := r.heard()
	if err == nil && found.Ended-due > stallLimit {
		return found, ErrStalled
	}
	return found, err
}

// heard returns who has answered so far.
func (r *run) heard() (Probed, error) {
	found := Probed{Answers: map[netip.Addr][]ethernet.MAC{}, Begun: r.begun, Ended: r.p.clock()}
	buf := make([]byte, ethernet.FrameLimit)
	for f, port := range r.ports {
		for {
			n, any, err := port.Receive(buf)
			if err != nil {
				return Probed{}, err
			}
			if !any {
				break
			}
			r.note(f, buf[:n])
		}
	}
	for target, by := range r.answers {
		found.Answers[target] = slices.SortedFunc(maps.Keys(by), ethernet.MAC.Compare)
	}
	return found, nil
}

// note takes note of a frame if it is an answer.
func (r *run) note(f ethernet.Family, frame []byte) {
	target, station := r.answer(f, frame)
	if !slices.Contains(r.targets, target) {
		return
	}
	if r.answers[target] == nil {
		r.answers[target] = map[ethernet.MAC]struct{}{}
	}
	r.answers[target][station] = struct{}{}
}

func (r *run) answer(f ethernet.Family, frame []byte) (netip.Addr, ethernet.MAC) {
	if f == ethernet.IPv4 {
		if p, err := ethernet.DecodeARP(frame); err == nil {
			return arpAnswer(p, r.link.MAC)
		}
	} else if p, err := ethernet.DecodeNDP(frame); err == nil {
		return ndpAnswer(p, r.link.MAC, !ethernet.SourceFor(p.Target, r.own).IsValid())
	}
	return netip.Addr{}, ethernet.MAC{}
}

// arpAnswer returns the address that p gives in answer to a question of the station
// mac, and who does; the zero Addr if it is none. What comes from mac itself,
// reflected by the segment, is none.
func arpAnswer(p ethernet.ARP, mac ethernet.MAC) (netip.Addr, ethernet.MAC) {
	ours := p.SenderMAC == mac || p.Source == mac
	asked := p.Destination == mac || p.TargetMAC == mac
	if p.Op != ethernet.ARPReply || ours || !asked || !p.SenderMAC.IsStation() {
		return netip.Addr{}, ethernet.MAC{}
	}
	return p.SenderIP, p.SenderMAC
}

// ndpAnswer is the same for neighbour advertisements. A question without a sender
// is answered to all (RFC 4861, 7.2.4), as by somebody whom nobody asked.
func ndpAnswer(p ethernet.NDP, mac ethernet.MAC, senderless bool) (netip.Addr, ethernet.MAC) {
	station := p.LinkLayer
	if station.IsZero() {
		station = p.Source
	}
	ours := station == mac || p.Source == mac
	asked := p.Destination == mac && p.Flags&ethernet.Solicited != 0 || senderless && p.To == ethernet.AllNodes
	if p.Kind != ethernet.NDPAdvertisement || ours || !asked || !station.IsStation() {
		return netip.Addr{}, ethernet.MAC{}
	}
	return p.Target, station
}
