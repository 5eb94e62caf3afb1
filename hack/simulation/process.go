package simulation

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/election/timedleases"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/ping"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// tcpProbeTimeout is that of probe.TCP.
const tcpProbeTimeout = 200 * time.Millisecond

// process is one run of the program director.
type process struct {
	node     *Node
	kernel   *nodeKernel
	sockets  *lan.Process
	api      apiClient
	director *director.Director
	gossip   atomic.Pointer[gossip.Gossip]
	// changed wakes the status writer, and siteChanged the planner.
	changed, siteChanged wakeup.Signal
	terminate            context.CancelFunc
	running              sync.WaitGroup
}

func startProcess(node *Node, instance, stateDir string) *process {
	p := &process{
		node: node, kernel: node.kernel.Load(), sockets: node.NewProcess(), changed: wakeup.NewSignal(), siteChanged: wakeup.NewSignal(),
	}
	p.api = apiClient{node.pool.api, p}
	p.director = director.New(p.config(instance, stateDir))
	ctx, cancel := context.WithCancel(context.Background())
	p.terminate = cancel
	p.running.Go(func() { p.director.Run(ctx) })
	p.running.Go(func() { p.runControllers(ctx) })
	node.pool.processes.Go(p.running.Wait)
	return p
}

// config follows directorConfig in cmd/director.
func (p *process) config(instance, stateDir string) director.Config {
	pool := p.node.pool
	return director.Config{
		Node: p.node.Name, Instance: instance, BootID: p.kernel.bootedAt.String(), Namespace: "lvs-system", StateDir: stateDir,
		Kernel: processKernel{p.kernel, p.sockets.Exited},
		Clock:  p.kernel.uptime,
		Network: director.Network{
			Announcer:  p.newAnnouncer,
			Prober:     p.newProber,
			Connect:    p.connectToVIP,
			Firewall:   p.kernel,
			Dial:       p.sockets.Dial,
			FailStatic: failStaticTables{p.kernel.rules, p.sockets.Exited},
			Ping:       p.ping,
			Hosts:      hosts.Probes{NewPinger: func() hosts.Pinger { return p.sockets.NewPinger() }, TCP: p.probeTCP},
		},
		Leases:   pausableLeases{&timedleases.Client{Leases: p.api}, p},
		Cluster:  p,
		Listener: p,
		Gossip:   p.newGossip,
		Log:      slog.New(processLog{pool.log.Handler(), p.sockets}).With("on", p.node.Name),
	}
}

func (p *process) IsNode(addr netip.Addr) bool { return p.node.pool.isNode(addr) }

func (p *process) Workers() []netip.Addr {
	workers := p.node.pool.Workers
	return []netip.Addr{workers[0].Addr, workers[1].Addr}
}

func (p *process) PodRuns(plan.PodAddress) bool { return true }

func (p *process) StatusChanged(netstate.Key) { p.changed.Notify() }

func (p *process) SiteChanged() { p.siteChanged.Notify() }

func (p *process) Repaired(string) {}

func (p *process) RoleChanged(_ string, _ int, to roles.Transition) {
	if !p.sockets.Exited() {
		p.node.pool.history.addTransition(p.node.Name, to)
	}
}

func (p *process) newAnnouncer(cfg announce.Config) (arppolicy.Announcer, error) {
	cfg.Network, cfg.Neighbors = p.sockets, allNeighbors{p.node.pool.LAN}
	return announce.New(cfg)
}

// allNeighbors is the neighbor table of a kernel that has resolved every host.
type allNeighbors struct{ segment *lan.Segment }

func (n allNeighbors) List(context.Context) map[netip.Addr]ethernet.MAC {
	macs := map[netip.Addr]ethernet.MAC{}
	for _, host := range n.segment.Hosts() {
		macs[host.Addr] = host.MAC
	}
	return macs
}

func (p *process) probeTCP(to netip.AddrPort) bool {
	p.sockets.Await()
	ctx, cancel := context.WithTimeout(context.Background(), tcpProbeTimeout)
	defer cancel()
	_, err := p.sockets.Dial(ctx, "tcp", to.String())
	return errors.Is(err, syscall.ECONNREFUSED)
}

// connectToVIP is the test of a peer's firewall. No node has one.
func (p *process) connectToVIP(_ context.Context, from vipprobe.Prober, to vipprobe.Director, services []netstate.ServiceKey) ([]vipprobe.Result, error) {
	state := vipprobe.Unknown
	if p.node.reaches(p.node.pool.Host(to.Node).Addr) {
		state = vipprobe.Reached
	}
	var results []vipprobe.Result
	for _, service := range services {
		results = append(results, vipprobe.Result{Service: service, Director: to.Node, State: state, By: from.Node, At: time.Now()})
	}
	return results, nil
}

// The following wrappers stop each loop of a paused process at a call during which it holds no mutex.

func (p *process) newGossip(cfg gossip.Config) (peers.Transport, error) {
	cfg.Listen, cfg.Dial = p.sockets.ListenForGossip, p.sockets.Dial
	g, err := gossip.New(cfg)
	p.gossip.Store(g)
	return pausableGossip{g, p.sockets}, err
}

// pausableGossip stops the liveness loop, which makes all decisions.
type pausableGossip struct {
	*gossip.Gossip
	sockets *lan.Process
}

func (g pausableGossip) Observe(now, resumedAt time.Time) {
	g.sockets.Await()
	g.Gossip.Observe(now, resumedAt)
}

func (p *process) newProber(link string, clock func() time.Duration) director.LinkProber {
	pausableClock := func() time.Duration {
		p.sockets.Await()
		return clock()
	}
	return pausableProber{neighbor.NewWith(link, pausableClock, p.sockets.ListenForReplies), p.sockets}
}

type pausableProber struct {
	*neighbor.Prober
	sockets *lan.Process
}

func (p pausableProber) Poller() hosts.Link { return pausablePoller{p.Prober.Poller(), p.sockets} }

type pausablePoller struct {
	*neighbor.Poller
	sockets *lan.Process
}

func (p pausablePoller) Refresh() (index int, own []netip.Prefix) {
	p.sockets.Await()
	return p.Poller.Refresh()
}

func (p *process) ping(ctx context.Context, index int, targets []netip.Addr) map[netip.Addr]bool {
	return ping.ProbeWith(ctx, pausablePinger{p.sockets.NewPinger(), p.sockets}, index, targets)
}

type pausablePinger struct {
	*lan.Pinger
	sockets *lan.Process
}

func (p pausablePinger) Send(to netip.Addr, index int) error {
	p.sockets.Await()
	return p.Pinger.Send(to, index)
}

// processLog omits what the goroutines of a killed process log while they end.
type processLog struct {
	slog.Handler
	sockets *lan.Process
}

func (l processLog) Enabled(ctx context.Context, level slog.Level) bool {
	return l.Handler.Enabled(ctx, level) && !l.sockets.Exited()
}

func (l processLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return processLog{l.Handler.WithAttrs(attrs), l.sockets}
}
