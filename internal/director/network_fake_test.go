package director

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// fakeProber probes the link of a fakeNode.
type fakeProber struct {
	*fakeNode
	clock func() time.Duration
}

func (p fakeProber) Probe(ctx context.Context, targets []netip.Addr) (neighbor.Result, error) {
	found := neighbor.Result{Answers: map[netip.Addr][]ethernet.MAC{}, Begun: p.clock()}
	if !wakeup.Sleep(ctx, 100*time.Millisecond) {
		return neighbor.Result{}, ctx.Err()
	}
	found.Ended = p.clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.probed = append(p.probed, targets...)
	for _, target := range targets {
		if macs, ok := p.others[target]; ok {
			found.Answers[target] = macs
		}
	}
	found.ByRules = maps.Clone(p.byRules)
	return found, p.probeErr
}

func (fakeProber) Poller() hosts.Link    { return &fakePoller{} }
func (fakeProber) SetLink(neighbor.Link) {}
func (fakeProber) SetOwn([]netip.Prefix) {}

// announcerSpy feeds claims to a director and records its reactions.
type announcerSpy struct {
	claims chan announce.Claim

	mu       sync.Mutex
	repeated []netip.Addr
	defended int
	pointed  map[netip.Addr]ethernet.MAC
}

// spiedAnnouncer is a real announcer, except for the methods that announcerSpy replaces.
type spiedAnnouncer struct {
	*announce.Announcer
	spy *announcerSpy
}

// noSockets keeps an announcer off the host's interfaces. As root, each failed attempt to open a real
// packet socket would also wait for an RCU grace period.
type noSockets struct{}

func (noSockets) Listen(int, ethernet.Family) (ethernet.Port, error) { return nil, syscall.ENODEV }
func (noSockets) Member(int) (ethernet.Member, error)                { return nil, syscall.ENODEV }

func (s *announcerSpy) wrap(cfg announce.Config) (arppolicy.Announcer, error) {
	cfg.Network = noSockets{}
	announcer, err := announce.New(cfg)
	return spiedAnnouncer{announcer, s}, err
}

func (s *announcerSpy) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *announcerSpy) repeats() (vips []netip.Addr) {
	s.locked(func() { vips = slices.Clone(s.repeated) })
	return vips
}

func (a spiedAnnouncer) Claims() <-chan announce.Claim { return a.spy.claims }

func (a spiedAnnouncer) Repeat(vips ...netip.Addr) {
	a.spy.locked(func() { a.spy.repeated = append(a.spy.repeated, vips...) })
}

func (a spiedAnnouncer) RepeatAll() { a.Repeat(netip.Addr{}) }

func (a spiedAnnouncer) Defend(netip.Addr) error {
	a.spy.locked(func() { a.spy.defended++ })
	return nil
}

func (a spiedAnnouncer) PointTo(vip netip.Addr, owner ethernet.MAC) error {
	a.spy.locked(func() { a.spy.pointed[vip] = owner })
	return nil
}

// receive delivers a claim and waits until the director has handled it.
func (p *process) receive(claim announce.Claim) {
	claim.When = time.Now()
	p.spy.claims <- claim
	synctest.Wait()
}

// connect reaches the services of all peers except those in dropping.
func (n *fakeNode) connect(_ context.Context, from vipprobe.Prober, on vipprobe.Director, services []netstate.ServiceKey) ([]vipprobe.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var results []vipprobe.Result
	for _, service := range services {
		state := vipprobe.Reached
		if slices.Contains(n.dropping, on.Node) {
			state = vipprobe.Dropped
		}
		results = append(results, vipprobe.Result{Service: service, Director: on.Node, State: state, By: from.Node, At: time.Now()})
	}
	return results, nil
}

func (n *fakeNode) Drops(_ context.Context, packets []firewall.Packet) ([][]firewall.Chain, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Repeat([][]firewall.Chain{n.chains}, len(packets)), nil
}

// setOwners sets the hosts that answer for an address.
func (n *fakeNode) setOwners(addr netip.Addr, macs ...ethernet.MAC) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.others == nil {
		n.others = map[netip.Addr][]ethernet.MAC{}
	}
	n.others[addr] = macs
	if len(macs) == 0 {
		delete(n.others, addr)
	}
}

// Counts returns the same counters for every service.
func (n *fakeNode) Counts(_ context.Context, services []netstate.ServiceKey) (map[netstate.ServiceKey]vipprobe.Counts, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	counts := map[netstate.ServiceKey]vipprobe.Counts{}
	n.counted = services
	for _, service := range services {
		counts[service] = n.counts
	}
	return counts, nil
}

func (n *fakeNode) SetNodes(_ context.Context, nodes map[netip.Addr]netip.Addr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes = nodes
	return nil
}

// arrive adds packets to the counters, of which taken reach IPVS.
func (n *fakeNode) arrive(packets, taken uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts.Arrived += packets
	n.counts.Accepted += taken
}

func (n *fakeNode) Networks(context.Context) (all netstate.Networks, _ error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, link := range slices.AppendSeq([]netdev.Link{n.link}, maps.Values(n.secondary)) {
		for _, address := range link.Addresses {
			all = append(all, netstate.Network{Link: link.Name, Address: address})
		}
	}
	return all, nil
}

// AddNodes receives all routes that the process knows.
func (n *fakeNode) AddNodes(ctx context.Context, nodes map[netip.Addr]netip.Addr) error {
	return n.SetNodes(ctx, nodes)
}

func (p fakeProber) Confirm(ctx context.Context, targets []netip.Addr, _ neighbor.Suspicion) (neighbor.Result, error) {
	return p.Probe(ctx, targets)
}

// fakePoller is a link on which every host answers.
type fakePoller struct{ requested []netip.Addr }

// Refresh puts every IPv4 host on the link.
func (*fakePoller) Refresh() (index int, own []netip.Prefix) {
	return 1, []netip.Prefix{netip.PrefixFrom(ownAddr, 0)}
}

func (*fakePoller) Close() {}

func (p *fakePoller) Request(host netip.Addr, _ ethernet.MAC) error {
	p.requested = append(p.requested, host)
	return nil
}

func (p *fakePoller) Replies(handle func(netip.Addr, ethernet.MAC)) bool {
	for _, host := range p.requested {
		handle(host, ethernet.MAC{2})
	}
	p.requested = nil
	return false
}
