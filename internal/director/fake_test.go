package director

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var (
	leaseResource  = schema.GroupResource{Group: "coordination.k8s.io", Resource: "leases"}
	errUnavailable = errors.New("connection refused")
)

// fakeLeases is one Lease in memory, shared by any number of directors.
type fakeLeases struct {
	mu          sync.Mutex
	unavailable bool
	slow        time.Duration
	version     int
	lease       *coordinationv1.Lease
	watchers    []*watch.RaceFreeFakeWatcher
}

func (l *fakeLeases) setUnavailable(unavailable bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unavailable = unavailable
	if unavailable {
		for _, w := range l.watchers {
			w.Stop()
		}
		l.watchers = nil
	}
}

// setSlow delays every response.
func (l *fakeLeases) setSlow(slow time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slow = slow
}

// wait applies the delay of a response.
func (l *fakeLeases) wait(ctx context.Context) error {
	l.mu.Lock()
	slow := l.slow
	l.mu.Unlock()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(slow):
		return nil
	}
}

func (l *fakeLeases) holder() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lease == nil || l.lease.Spec.HolderIdentity == nil {
		return ""
	}
	return *l.lease.Spec.HolderIdentity
}

func (l *fakeLeases) Get(ctx context.Context, name string, _ metav1.GetOptions) (*coordinationv1.Lease, error) {
	if err := l.wait(ctx); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.unavailable:
		return nil, errUnavailable
	case l.lease == nil:
		return nil, apierrors.NewNotFound(leaseResource, name)
	}
	return l.lease.DeepCopy(), nil
}

func (l *fakeLeases) put(lease *coordinationv1.Lease, event watch.EventType) *coordinationv1.Lease {
	l.version++
	l.lease = lease.DeepCopy()
	l.lease.ResourceVersion = strconv.Itoa(l.version)
	for _, w := range l.watchers {
		w.Action(event, l.lease.DeepCopy())
	}
	return l.lease.DeepCopy()
}

func (l *fakeLeases) Create(_ context.Context, lease *coordinationv1.Lease, _ metav1.CreateOptions) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.unavailable:
		return nil, errUnavailable
	case l.lease != nil:
		return nil, apierrors.NewAlreadyExists(leaseResource, lease.Name)
	}
	return l.put(lease, watch.Added), nil
}

func (l *fakeLeases) Update(ctx context.Context, lease *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	if err := l.wait(ctx); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.unavailable:
		return nil, errUnavailable
	case l.lease == nil || l.lease.ResourceVersion != lease.ResourceVersion:
		return nil, apierrors.NewConflict(leaseResource, lease.Name, errors.New("changed"))
	}
	return l.put(lease, watch.Modified), nil
}

func (l *fakeLeases) Watch(context.Context, metav1.ListOptions) (watch.Interface, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unavailable {
		return nil, errUnavailable
	}
	w := watch.NewRaceFreeFake()
	l.watchers = append(l.watchers, w)
	return w, nil
}

type (
	kernelCall  = kerneltest.Call
	kernelFault = kerneltest.Fault
)

const (
	kernelWorks = kerneltest.None
	kernelFails = kerneltest.Fail
)

// fakeNode is a director's node: an in-memory kernel and one link.
type fakeNode struct {
	*kerneltest.Faulty
	fake *kerneltest.Fake
	mu   sync.Mutex
	link netdev.Link
	// secondary holds further interfaces by name, and watchers the channel of each that is watched.
	secondary map[string]netdev.Link
	watchers  map[string]chan netdev.Link
	// linkUpdates delivers later states of the link.
	linkUpdates chan netdev.Link
	ipvs        bool
	missing     []kmod.Missing
	// slow is how long Facts takes.
	slow  time.Duration
	relay guard.Relay
	// nodes holds the routes from SetNodes.
	nodes map[netip.Addr]netip.Addr
	// gap is true if the relay ended before sloppy mode was on.
	gap bool
	// directors holds the MAC addresses from SetDirectors.
	directors        []string
	refusesDirectors bool
	// sync is the last request to SyncConnections, synced its result, and syncs the number of calls.
	sync    ipvs.Sync
	synced  ipvs.SyncState
	syncErr error
	syncs   int
	// others holds the hosts that answer for each address. probed lists the targets of all probes.
	others   map[netip.Addr][]ethernet.MAC
	byRules  map[netip.Addr]ethernet.MAC
	probed   []netip.Addr
	probeErr error
	// dropping lists the peers that drop connections, and chains this node's dropping chains.
	dropping []string
	chains   []firewall.Chain
	counts   vipprobe.Counts
	counted  []netstate.ServiceKey
	// down holds the neighbors that fail a kernel probe.
	down   map[netip.Addr]bool
	routes chan struct{}
}

func newNode(number byte) *fakeNode {
	fake := kerneltest.NewFake("eth1")
	return &fakeNode{
		Faulty: kerneltest.NewFaulty(fake, errBroken), fake: fake, ipvs: true,
		secondary: map[string]netdev.Link{}, watchers: map[string]chan netdev.Link{},
		linkUpdates: make(chan netdev.Link, 16), routes: make(chan struct{}, 1),
		link: netdev.Link{
			Name: "eth0", Index: 424242, Up: true, Running: true, MAC: net.HardwareAddr{2, 0, 0, 0, 0, number},
			Addresses: []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{192, 168, 11, number}), 24)},
		},
	}
}

func (n *fakeNode) Facts(context.Context) (kernel.Facts, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.slow > 0 {
		slow := n.slow
		n.mu.Unlock()
		time.Sleep(slow)
		n.mu.Lock()
	}
	facts := kernel.Facts{Release: "7.1", IPVS: n.ipvs, Addresses: n.link.Addresses, Gateways: []netip.Addr{netip.MustParseAddr("192.168.11.1")}}
	facts.Missing = n.missing
	if prepared, ok := n.fake.Node(); ok {
		facts.Links = prepared.Links
	}
	for address := range n.fake.State().Addresses {
		if address.Link == "eth0" {
			facts.Addresses = append(facts.Addresses[:len(facts.Addresses):len(facts.Addresses)], netip.PrefixFrom(address.Addr, 32))
		}
	}
	return facts, nil
}

func (n *fakeNode) Link(context.Context, string) (netdev.Link, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.link, nil
}

func (n *fakeNode) WatchLink(ctx context.Context, name string) (<-chan netdev.Link, error) {
	out := make(chan netdev.Link)
	n.mu.Lock()
	link, updates := n.link, n.linkUpdates
	if other, ok := n.secondary[name]; ok {
		link, updates = other, make(chan netdev.Link, 16)
		n.watchers[name] = updates
	}
	n.mu.Unlock()
	go func() {
		defer close(out)
		for {
			select {
			case <-ctx.Done():
				return
			case out <- link:
			}
			select {
			case <-ctx.Done():
				return
			case link = <-updates:
			}
		}
	}()
	return out, nil
}

func (n *fakeNode) WatchRoutes(context.Context) (<-chan struct{}, error) { return n.routes, nil }

func (n *fakeNode) Reach(context.Context, netip.Addr) (routetable.Reach, error) {
	return routetable.Reach{Link: "eth0"}, nil
}

func (n *fakeNode) SetRelay(_ context.Context, relay guard.Relay) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	prepared, _ := n.fake.Node()
	if !prepared.Guard {
		return nil // The real client does the same.
	}
	if len(n.relay.To) > 0 && len(relay.To) == 0 {
		n.gap = prepared.Sloppy == nil || !prepared.Sloppy.TCP
	}
	n.relay = relay
	return nil
}

func (n *fakeNode) SyncConnections(_ context.Context, sync ipvs.Sync) (ipvs.SyncState, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sync = sync
	n.syncs++
	if n.syncErr != nil || sync.Interface == "" {
		return ipvs.SyncState{}, n.syncErr
	}
	return n.synced, nil
}

func (n *fakeNode) syncRequest() ipvs.Sync {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.sync
}

func (n *fakeNode) Probe(_ context.Context, _ string, addr netip.Addr) (bool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.down[addr], nil
}

// relaysTo returns the sorted next hops of the relay.
func (n *fakeNode) relaysTo() []netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Compact(slices.SortedFunc(maps.Values(n.relay.To), netip.Addr.Compare))
}

// relayOf returns the relay's next hop for a VIP.
func (n *fakeNode) relayOf(vip netip.Addr) netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.relay.To[vip]
}

func (n *fakeNode) setDown(addr netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = map[netip.Addr]bool{addr: true}
}

func (n *fakeNode) setSlow(slow time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow = slow
}

func (n *fakeNode) setIPVS(loaded bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ipvs = loaded
	n.fake.SetIPVS(map[bool]kerneltest.Presence{false: kerneltest.Absent, true: kerneltest.Present}[loaded])
}

// process is a running director.
type process struct {
	*Director
	node   *fakeNode
	cancel context.CancelFunc
	done   chan struct{}
	spy    *announcerSpy

	mu      sync.Mutex
	desired map[netstate.Key]struct{}
	sites   int
	// changed counts the calls of Listener.StatusChanged for the director as a whole.
	changed int
	// slept is how long the host has been suspended.
	slept time.Duration
}

// start runs a director in a synctest bubble. The state directory dir outlives it.
func start(t *testing.T, name string, n *fakeNode, l election.Leases, dir string) *process {
	t.Helper()
	return startAs(t, name, n, l, dir, func(*Config) {})
}

func startWith(t *testing.T, name string, n *fakeNode, l election.Leases, dir string, registry prometheus.Registerer) *process {
	t.Helper()
	return startAs(t, name, n, l, dir, func(c *Config) { c.Metrics = registry })
}

// startAs starts a director with a modified configuration.
func startAs(t *testing.T, name string, n *fakeNode, l election.Leases, dir string, change func(*Config)) *process {
	t.Helper()
	p := &process{node: n, done: make(chan struct{}), desired: map[netstate.Key]struct{}{}}
	p.spy = &announcerSpy{claims: make(chan announce.Claim), pointed: map[netip.Addr]ethernet.MAC{}}
	startedAt := time.Now()
	cfg := Config{
		Node: name, Instance: name + time.Now().String(), Namespace: "lvs", Kernel: n, Leases: l, StateDir: dir,
		Network: Network{
			Announcer: p.spy.wrap, Connect: n.connect, Firewall: n,
			Prober: func(_ string, clock func() time.Duration) LinkProber { return fakeProber{n, clock} },
		},
		Cluster: observer{p}, Listener: observer{p},
		Log: slog.New(slog.DiscardHandler),
		Clock: func() time.Duration {
			p.mu.Lock()
			defer p.mu.Unlock()
			return time.Since(startedAt) + p.slept
		},
	}
	change(&cfg)
	p.Director = New(cfg)
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	p.cancel = end
	go func() { p.Run(ctx); close(p.done) }()
	t.Cleanup(p.stop)
	return p
}

// suspend advances the director's clock as a suspend of the host does.
func (p *process) suspend(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slept += d
}

func (p *process) changes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

func (p *process) stop() {
	p.cancel()
	<-p.done
}

func (p *process) leads(group int) bool { return p.Role(group).Leader }

func pool() state.Pool {
	return state.Pool{Name: "default", Interface: "eth0", Guard: true, Refresh: time.Minute}
}

// plan delivers VIPs as the planner does.
func (p *process) plan(keys ...netstate.Key) {
	for _, key := range keys {
		p.mu.Lock()
		p.desired[key] = struct{}{}
		p.mu.Unlock()
		p.Plans.Program(plantest.Plan(key, rs1, rs2))
	}
	p.Synced("default")
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (*fakeNode) SourceTo(netip.Addr) netip.Addr { return netip.Addr{} }
