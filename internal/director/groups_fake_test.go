package director

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// manyLeases holds the Leases of all groups of a pool.
type manyLeases struct {
	mu       sync.Mutex
	by       map[string]*fakeLeases
	requests int
}

func (m *manyLeases) of(name string) *fakeLeases {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.by == nil {
		m.by = map[string]*fakeLeases{}
	}
	if m.by[name] == nil {
		m.by[name] = &fakeLeases{}
	}
	return m.by[name]
}

func (m *manyLeases) Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error) {
	return m.request(name).Get(ctx, name, options)
}

func (m *manyLeases) Create(ctx context.Context, lease *coordinationv1.Lease, options metav1.CreateOptions) (*coordinationv1.Lease, error) {
	return m.request(lease.Name).Create(ctx, lease, options)
}

func (m *manyLeases) Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	return m.request(lease.Name).Update(ctx, lease, options)
}

func (m *manyLeases) Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	return m.request(strings.TrimPrefix(options.FieldSelector, "metadata.name=")).Watch(ctx, options)
}

func (m *manyLeases) request(name string) *fakeLeases {
	m.mu.Lock()
	m.requests++
	m.mu.Unlock()
	return m.of(name)
}

func (m *manyLeases) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests
}

func (m *manyLeases) all() []*fakeLeases {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.by))
}

func (m *manyLeases) setUnavailable(unavailable bool) {
	for _, l := range m.all() {
		l.setUnavailable(unavailable)
	}
}

func (m *manyLeases) setSlow(slow time.Duration) {
	for _, l := range m.all() {
		l.setSlow(slow)
	}
}

// holders returns the holder of each group.
func (m *manyLeases) holders(groups int) []string {
	var holders []string
	for number := range groups {
		holders = append(holders, m.of(election.LeaseName("default", number)).holder())
	}
	return holders
}

// give edits a Lease so that a node holds the group.
func (m *manyLeases) give(group int, node string) {
	l := m.of(election.LeaseName("default", group))
	l.mu.Lock()
	defer l.mu.Unlock()
	given := l.lease.DeepCopy()
	given.Spec.HolderIdentity = &node
	l.put(given, watch.Modified)
}

func poolWithGroups(groups int) state.Pool {
	p := pool()
	p.Groups = groups
	return p
}

// inGroup returns a VIP that belongs to a group.
func inGroup(group, groups int) netstate.Key {
	for last := byte(200); ; last++ {
		vip := netip.AddrFrom4([4]byte{192, 168, 11, last})
		if election.GroupOf(vip, groups) == group {
			return netstate.Key{Addr: vip}
		}
	}
}

// oneOfEach returns one VIP for each group, in order.
func oneOfEach(groups int) []netstate.Key {
	var vips []netstate.Key
	for number := range groups {
		vips = append(vips, inGroup(number, groups))
	}
	return vips
}

// fakePool is a set of directors that share a pool and know each other.
type fakePool struct {
	t      *testing.T
	pool   state.Pool
	leases *manyLeases
	vips   []netstate.Key
	nodes  map[string]*fakeNode
	dirs   map[string]string
	up     map[string]*process
}

func newFakePool(t *testing.T, p state.Pool) *fakePool {
	return &fakePool{
		t: t, pool: p, leases: &manyLeases{}, vips: oneOfEach(p.GroupCount()),
		nodes: map[string]*fakeNode{}, dirs: map[string]string{}, up: map[string]*process{},
	}
}

// start starts or restarts directors, and updates all peer lists.
func (m *fakePool) start(names ...string) {
	m.t.Helper()
	for _, name := range names {
		if m.nodes[name] == nil {
			m.nodes[name], m.dirs[name] = newNode(10+name[len(name)-1]-'0'), m.t.TempDir()
		}
		m.up[name] = start(m.t, name, m.nodes[name], m.leases, m.dirs[name])
		m.up[name].Join(m.pool)
	}
	advance(time.Second)
	for _, name := range names {
		m.up[name].plan(m.vips...)
	}
	m.updatePeers()
}

func (m *fakePool) stop(name string) {
	m.up[name].stop()
	delete(m.up, name)
	m.updatePeers()
}

func (m *fakePool) updatePeers() {
	for name, p := range m.up {
		list := []peers.Peer{}
		for _, other := range slices.Sorted(maps.Keys(m.up)) {
			if other != name {
				link := m.nodes[other].link
				list = append(list, peers.Peer{
					Node: other, Address: link.Addresses[0].Addr(), MAC: link.MAC.String(), Live: true, Candidate: true,
				})
			}
		}
		p.SetPeers(peers.Rank{}, list)
	}
}

// announcers returns the directors that announce each group's VIP, joined by "+".
func (m *fakePool) announcers() []string {
	var all []string
	for number, vip := range m.vips {
		var who []string
		for _, name := range slices.Sorted(maps.Keys(m.up)) {
			if p := m.up[name]; p.leads(number) && p.Announces(vip.Addr) {
				who = append(who, name)
			}
		}
		all = append(all, strings.Join(who, "+"))
	}
	return all
}

// shares returns how many groups each director announces, sorted by name.
func (m *fakePool) shares() string {
	var shares []string
	all := m.announcers()
	for _, name := range slices.Sorted(maps.Keys(m.up)) {
		count := 0
		for _, who := range all {
			if who == name {
				count++
			}
		}
		shares = append(shares, fmt.Sprintf("%s:%d", name, count))
	}
	return strings.Join(shares, " ")
}

// observe advances time and returns the groups that moved. It fails the test if a group is ever
// unannounced.
func (m *fakePool) observe(over time.Duration) (moved map[int]bool) {
	m.t.Helper()
	before, moved := m.announcers(), map[int]bool{}
	for began := time.Now(); time.Since(began) < over; {
		advance(10 * time.Millisecond)
		for number, who := range m.announcers() {
			if who == "" {
				m.t.Fatalf("after %s no director announces group %d; %s did before", time.Since(began), number, before[number])
			}
			if who != before[number] {
				moved[number] = true
			}
		}
	}
	return moved
}
