package simulation

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

const (
	linkName  = "eth0"
	linkIndex = 2
	// bootTime is the age of a kernel when it could start a director.
	bootTime = 10 * time.Second
)

// nodeKernel is the kernel of a node from one boot to the next. It implements director.NodeKernel and selfcheck.Firewall.
// It accepts and ignores what only affects packets, such as the relay.
type nodeKernel struct {
	*kerneltest.Fake
	node     *Node
	bootedAt time.Time
	rules    *failStatic

	mu sync.Mutex
	// linkChanged is closed and replaced when the carrier may have changed.
	linkChanged chan struct{}
	sync        ipvs.SyncState
}

func newKernel(node *Node) *nodeKernel {
	return &nodeKernel{
		Fake: kerneltest.NewFake(), node: node, bootedAt: time.Now().Add(-bootTime), rules: newFailStatic(), linkChanged: make(chan struct{}),
	}
}

func (k *nodeKernel) uptime() time.Duration { return time.Since(k.bootedAt) }

func (k *nodeKernel) notifyLink() {
	k.mu.Lock()
	defer k.mu.Unlock()
	broadcast(&k.linkChanged)
}

func (k *nodeKernel) address() netip.Prefix { return netip.PrefixFrom(k.node.Addr, network.Bits()) }

func (k *nodeKernel) Facts(context.Context) (kernel.Facts, error) {
	facts := kernel.Facts{Release: "6.1.0", IPVS: true, Addresses: []netip.Prefix{k.address()}}
	if gateway := k.node.nextHop(); gateway.IsValid() {
		facts.Gateways, facts.DefaultRoutes = []netip.Addr{gateway}, []routetable.Reach{{Link: linkName, Gateway: gateway}}
	}
	if pool := k.node.pool; pool.podRoutes {
		facts.Gateways = append(facts.Gateways, pool.Workers[0].Addr, pool.Workers[1].Addr)
	}
	if prepared, ok := k.Node(); ok {
		facts.Links = prepared.Links
	}
	return facts, nil
}

func (k *nodeKernel) Networks(context.Context) (netstate.Networks, error) {
	return netstate.Networks{{Link: linkName, Address: k.address()}}, nil
}

func (k *nodeKernel) Link(context.Context, string) (netdev.Link, error) {
	return netdev.Link{
		Name: linkName, Index: linkIndex, Up: true, Running: !k.node.has(Cable), MAC: k.node.MAC[:], Addresses: []netip.Prefix{k.address()},
	}, nil
}

func (k *nodeKernel) WatchLink(ctx context.Context, name string) (<-chan netdev.Link, error) {
	links := make(chan netdev.Link)
	go func() {
		defer close(links)
		for ctx.Err() == nil {
			k.mu.Lock()
			changed := k.linkChanged
			k.mu.Unlock()
			link, _ := k.Link(ctx, name)
			select {
			case <-ctx.Done():
			case links <- link:
			}
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	}()
	return links, nil
}

func (k *nodeKernel) Reach(_ context.Context, addr netip.Addr) (routetable.Reach, error) {
	return routetable.Reach{Link: linkName, Local: addr == k.node.Addr}, nil
}

func (k *nodeKernel) SourceTo(netip.Addr) netip.Addr { return k.node.Addr }

// WatchRoutes reports nothing, because routes never change.
func (*nodeKernel) WatchRoutes(ctx context.Context) (<-chan struct{}, error) { return ctx.Done(), nil }

func (k *nodeKernel) Probe(_ context.Context, _ string, addr netip.Addr) (bool, error) {
	return k.node.reaches(addr), nil
}

func (k *nodeKernel) SyncConnections(_ context.Context, desired ipvs.Sync) (ipvs.SyncState, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if desired.Interface == "" {
		k.sync = ipvs.SyncState{}
	} else if !k.sync.Running {
		k.sync = ipvs.SyncState{Running: true, Since: k.uptime(), Source: k.node.Addr, Ports: 1}
	}
	return k.sync, nil
}

func (*nodeKernel) SetNodes(context.Context, map[netip.Addr]netip.Addr) error { return nil }
func (*nodeKernel) AddNodes(context.Context, map[netip.Addr]netip.Addr) error { return nil }
func (*nodeKernel) SetRelay(context.Context, guard.Relay) error               { return nil }
func (*nodeKernel) SetDirectors(context.Context, []net.HardwareAddr) error    { return nil }

// Drops finds no firewall.
func (*nodeKernel) Drops(_ context.Context, packets []firewall.Packet) ([][]firewall.Chain, error) {
	return make([][]firewall.Chain, len(packets)), nil
}

func (*nodeKernel) Counts(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]vipprobe.Counts, error) {
	return nil, nil
}

// forwardsTo reports whether a real server gets new connections for the VIP.
func (k *nodeKernel) forwardsTo(server netip.Addr) (forwards bool) {
	// Unlike State, Mutate does not copy the entries of all VIPs.
	k.Mutate(func(state netstate.State) {
		_, isLocal := state.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: VIP}]
		forwards = isLocal && state.Destinations[plantest.Destination(netstate.Key{Addr: VIP}, server)].Weight > 0
	})
	return forwards
}

// processKernel keeps the goroutines of a killed process from changing the kernel.
type processKernel struct {
	*nodeKernel
	exited func() bool
}

func (k processKernel) Apply(ctx context.Context, op netstate.Op) error {
	return k.ApplyAll(ctx, []netstate.Op{op})[0]
}

func (k processKernel) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	if k.exited() {
		return slices.Repeat([]error{syscall.EBADF}, len(ops))
	}
	return k.Fake.ApplyAll(ctx, ops)
}
