//go:build kernel

package segment

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const (
	// nodeVariable makes a process of this test a director of that name, and
	// burnVariable one that only takes CPU.
	nodeVariable, burnVariable = "LVS_SEGMENT_NODE", "LVS_SEGMENT_BURN"
	// doorsVariable is the folder of the Lease server's sockets, stateVariable the
	// director's own.
	doorsVariable, stateVariable = "LVS_SEGMENT_DOORS", "LVS_SEGMENT_STATE"
	// reportsFD is where a director reports: its standard output is the test's.
	reportsFD = 3
	// lookEvery is how often it looks for something to report without having been told
	// of any. Looking takes the CPU that the guest lacks.
	lookEvery = 250 * time.Millisecond
	// leaseDuration is longer than a pool may have it, so that what happens early is far
	// from what happens when it expires: seven directors share two emulated CPUs, and
	// who got too little of them to hear an answer asks the segment again.
	leaseDuration = 10 * time.Minute
)

var vip = netip.MustParseAddr("192.0.2.100")

func TestMain(m *testing.M) {
	switch {
	case os.Getenv(burnVariable) != "":
		burn()
	case os.Getenv(nodeVariable) != "":
		if err := beDirector(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	default:
		os.Exit(m.Run())
	}
}

// burn takes all of a CPU until it is killed.
func burn() {
	for n := uint64(1); n != 0; {
		n = n*2862933555777941757 + 3037000493 | 1
	}
}

// report is what a director says of itself to the test.
type report struct {
	// Peer is what its Director object would say to others.
	Peer       director.Peer
	Programmed bool
	Waiting    director.Waiting
	// Active says that it announces, in Epoch.
	Active bool
	Epoch  int64
	// Announces says that it announces the VIP, Claimed that it does not serve it because
	// another host has the address.
	Announces bool
	Claimed   string
	// Hears are the nodes that it hears by gossip, Dead those that it takes for dead.
	Hears, Dead []string
	// Woke is when its process last went on after it had stood still for long.
	Woke time.Time
}

func (r report) equal(other report) bool { return fmt.Sprint(r) == fmt.Sprint(other) }

// beDirector runs a director of this process's namespace until stdin ends, from where
// it is told its peers.
func beDirector() error {
	client, err := kernel.New(kernel.Options{StateDir: os.Getenv(stateVariable)})
	if err != nil {
		return fmt.Errorf("opening the kernel: %w", err)
	}
	node := os.Getenv(nodeVariable)
	leases, err := leasesBy(door(os.Getenv(doorsVariable), node))
	if err != nil {
		return err
	}
	var running atomic.Pointer[gossip.Gossip]
	news := make(chan struct{}, 1)
	changed := func() {
		select {
		case news <- struct{}{}:
		default:
		}
	}
	d := director.New(director.Config{
		Node: node, Instance: node + "-1", Namespace: namespace, Kernel: client, Leases: leases, StateDir: os.Getenv(stateVariable),
		Neighbors: func(link string) announce.Neighbors { return neighbors{client, link} },
		Wanted: func(context.Context) (map[netstate.Key]struct{}, error) {
			return map[netstate.Key]struct{}{{Addr: vip}: {}}, nil
		},
		Changed: func(netstate.Key) { changed() }, SiteChanged: func() {},
		Gossip: func(cfg gossip.Config) (director.Gossiper, error) {
			wake := cfg.Changed
			cfg.Changed = func() { wake(); changed() }
			g, err := gossip.New(cfg)
			running.Store(g)
			return g, err
		},
		Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
	ctx, end := context.WithCancel(context.Background())
	defer end()
	go d.Run(ctx)
	d.SetGossipKeys([][]byte{make([]byte, 32)})
	d.Join(director.Pool{
		Name: poolName, Within: []netip.Addr{vip}, Refresh: time.Minute, Guard: true,
		Election: election.Settings{LeaseDuration: leaseDuration, Preemption: election.Preemption{Never: true}},
	})
	d.Program(webPlan())
	d.Synced(poolName)
	go tell(ctx, news, json.NewEncoder(os.NewFile(reportsFD, "reports")), func() report { return look(node, d, running.Load()) })
	for words := json.NewDecoder(os.Stdin); ; {
		var peers []director.Peer
		if err := words.Decode(&peers); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("reading who the peers are: %w", err)
		}
		d.SetPeers(director.Rank{}, peers)
	}
}

// webPlan is port 80 of the VIP, with a real server that nobody checks.
func webPlan() plan.Desired {
	key := netstate.Key{Addr: vip}
	web := netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 80}
	p := plan.Desired{Key: key, State: netstate.New(), Checks: map[netstate.DestinationKey][]plan.Check{}}
	p.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: vip}] = netstate.Address{}
	p.State.Guard[netstate.GuardKey{VIP: vip}] = netstate.Present{}
	p.State.Guard[netstate.GuardKey{VIP: vip, Protocol: netstate.TCP, Port: 80}] = netstate.Present{}
	p.State.Services[web] = netstate.Service{Scheduler: "wrr"}
	server := netstate.DestinationKey{Service: web, Addr: netip.MustParseAddr("192.0.2.200"), Port: 80}
	p.State.Destinations[server] = netstate.Destination{Method: netstate.DR, Weight: 1}
	return p
}

// tell reports at once and after each change, until ctx ends.
func tell(ctx context.Context, news <-chan struct{}, reports *json.Encoder, look func() report) {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for last := (report{}); ; {
		if now := look(); !now.equal(last) {
			if err := reports.Encode(now); err != nil {
				return
			}
			last = now
		}
		select {
		case <-ctx.Done():
			return
		case <-news:
		case <-ticker.C:
		}
	}
}

func look(node string, d *director.Director, g *gossip.Gossip) report {
	status := d.Status()
	r := report{
		Peer: director.Peer{
			Node: node, Address: status.Address, MAC: status.Link.MAC.String(), Live: true,
			Candidate: status.Waiting == (director.Waiting{}), Cold: status.Sync.Cold, KernelAnswers: status.KernelAnswers,
		},
		Programmed: status.Programmed, Waiting: status.Waiting, Active: status.Announcing,
	}
	r.Announces = d.Announces(vip)
	if outcome, _ := d.Outcome(netstate.Key{Addr: vip}); errors.As(outcome.Err, new(director.AddressClaimed)) {
		r.Claimed = outcome.Err.Error()
	}
	for _, active := range status.Active {
		r.Epoch = active.Epoch
	}
	if g == nil {
		return r
	}
	view := g.View()
	r.Woke = view.Woke
	for _, m := range view.Members {
		switch {
		case m.Dead:
			r.Dead = append(r.Dead, m.Node)
		case m.Alive && !m.HeardAt.IsZero():
			r.Hears = append(r.Hears, m.Node)
		}
	}
	return r
}

// hearsAll says whether these and no others are heard.
func (r report) hearsAll(nodes []string) bool {
	others := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return node == r.Peer.Node })
	return slices.Equal(r.Hears, others) && len(r.Dead) == 0
}

// neighbors is the kernel's neighbour table of a link.
type neighbors struct {
	kernel *kernel.Client
	link   string
}

// Lookup implements announce.Neighbors.
func (n neighbors) Lookup(ctx context.Context, addr netip.Addr) (ethernet.MAC, bool) {
	mac, err := n.kernel.Neighbor(ctx, n.link, addr)
	if err != nil {
		return ethernet.MAC{}, false
	}
	return ethernet.MACFrom(mac)
}
