// Package simulation runs a pool of real directors in one testing/synctest bubble. Beneath them are the fake kernel of
// package kerneltest, an API server and the Ethernet segment of package lan. See docs/dev/simulation.md.
//
// Start with Run. process.go wires a director, Node disturbs it, and Pool.Play runs a schedule of package robustness.
package simulation

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

var (
	network = netip.MustParsePrefix("192.168.0.0/16")
	// VIP is the pool's first VIP, and the only one that the clients use.
	VIP = netip.MustParseAddr("192.168.12.1")
)

func hostAddr(number int) netip.Addr { return netip.AddrFrom4([4]byte{192, 168, 11, byte(number)}) }

const (
	// preemptionDelay is that of the robustness suite.
	preemptionDelay = 13 * time.Second
	// startBound is for a new director to become a candidate.
	startBound = 2 * time.Second
	// shutdownTime lets the timers of ended processes expire, because a bubble must not outlive its goroutines.
	shutdownTime = time.Minute
	// maxWallTime ends a run whose time stands still, because make test-simulation has no other timeout.
	maxWallTime = 10 * time.Minute
)

// Gateway is the next hop of the nodes' default route.
type Gateway int

// With ObsoleteGateway, no host has the address of the next hop.
const (
	RouterGateway Gateway = iota
	NoGateway
	ObsoleteGateway
)

// Options describe a site.
type Options struct {
	// Directors defaults to 2.
	Directors int
	Gateway   Gateway
	// VIPs is the number of VIPs, and defaults to 1.
	VIPs int
	// PodRoutes gives each director a route through each worker, which then gets copies of the announcements.
	PodRoutes bool
	// Election defaults to a Lease of 3 s, and preemption after 13 s.
	Election election.Settings
	// Seed selects the delays and losses of packets, and the start times of processes.
	Seed uint64
}

// Pool is a running site. Its hosts have the names of the robustness suite.
type Pool struct {
	Directors        []*Node
	Workers, Servers []*lan.Host
	// Client sends a request to the VIP every 50 ms, and resolves it again every 7 s. Router forwards as many for a
	// second client. It never asks for the VIP, so only announcements change its neighbor entry.
	Client, Router *lan.Host
	LAN            *lan.Segment
	VIPs           []netip.Addr

	t         *testing.T
	settings  state.Pool
	keys      [][]byte
	gateway   Gateway
	podRoutes bool
	api       *apiServer
	history   *history
	log       *slog.Logger
	processes sync.WaitGroup
}

// Run starts a pool in a new bubble, and calls scenario once the first director is active and all others could take
// over. It prints the directors' logs if the test fails.
//
// Calls must not overlap: a director that starts moves the ticks of all others in the process. See wakeup.AlignTicks.
func Run(t *testing.T, options Options, scenario func(*testing.T, *Pool)) {
	t.Helper()
	watchdog := time.AfterFunc(maxWallTime, func() {
		debug.SetTraceback("all")
		panic(t.Name() + " hangs: look for a goroutine of its bubble that is not durably blocked")
	})
	defer watchdog.Stop()
	synctest.Test(t, func(t *testing.T) {
		var logs bytes.Buffer
		p := newPool(t, options, &logs)
		ctx, stopClient := context.WithCancel(t.Context())
		defer func() {
			stopClient()
			p.shutDown()
			if t.Failed() {
				t.Logf("logs:\n%s", &logs)
			}
		}()
		p.processes.Go(func() { p.observe(ctx) })
		p.start(t)
		scenario(t, p)
	})
}

func newPool(t *testing.T, options Options, logs *bytes.Buffer) *Pool {
	p := &Pool{t: t, LAN: lan.NewSegment(options.Seed), api: newAPIServer(), keys: [][]byte{keylist.NewKey()}, history: &history{start: time.Now()}}
	options.Election.Preemption.Delay = cmp.Or(options.Election.Preemption.Delay, preemptionDelay)
	p.settings = state.Pool{
		Name: "default", Interface: linkName, Guard: true, Refresh: time.Minute, Election: options.Election,
		ConnectionSync: state.ConnectionSync{Enabled: true, ID: 1},
	}
	p.log = slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.String("at", fmt.Sprintf("%.3f", p.history.now().Seconds()))
		}
		return a
	}}))
	p.Router, p.Client = p.LAN.Add(robustness.Router, hostAddr(1)), p.LAN.Add("client", hostAddr(2))
	p.gateway, p.podRoutes = options.Gateway, options.PodRoutes
	for vip := VIP; len(p.VIPs) < max(options.VIPs, 1); vip = vip.Next() {
		p.VIPs = append(p.VIPs, vip)
	}
	for i := range 2 {
		p.Workers = append(p.Workers, p.LAN.Add(robustness.Workers[i], hostAddr(31+i)))
		p.Servers = append(p.Servers, p.LAN.Add(robustness.DRHosts[i], hostAddr(101+i)))
	}
	for i := range cmp.Or(options.Directors, 2) {
		n := &Node{Host: p.LAN.Add(fmt.Sprintf("director%d", i+1), hostAddr(11+i)), pool: p, gateway: p.gateway}
		n.random = rand.New(rand.NewPCG(options.Seed, uint64(i+1)))
		n.boot()
		p.Directors = append(p.Directors, n)
	}
	return p
}

func (p *Pool) start(t *testing.T) {
	t.Helper()
	first := p.Directors[0]
	first.Start()
	// It waits for one Lease duration before it creates the Lease.
	Eventually(t, p.settings.LeaseDuration()+startBound, "the first director announces", first.Announces)
	// A router has an entry for a VIP in use.
	p.Router.Resolve(VIP)
	for _, n := range p.Directors[1:] {
		n.Start()
	}
	p.AwaitSettled(t)
	p.WantOnlyAnnouncer(t, first)
}

func (p *Pool) shutDown() {
	for _, n := range p.Directors {
		if running := n.process.Load(); running != nil {
			running.sockets.Exit()
			running.terminate()
		}
	}
	p.processes.Wait()
	time.Sleep(shutdownTime)
}

// Elapsed returns the simulated time since the start of the pool.
func (p *Pool) Elapsed() time.Duration { return p.history.now() }

// Logf adds a line to the logs of the directors.
func (p *Pool) Logf(format string, args ...any) { p.log.Info("* " + fmt.Sprintf(format, args...)) }

// Host returns a host by its name, or nil.
func (p *Pool) Host(name string) *lan.Host {
	hosts := p.LAN.Hosts()
	if i := slices.IndexFunc(hosts, func(h *lan.Host) bool { return h.Name == name }); i >= 0 {
		return hosts[i]
	}
	return nil
}

// node returns a director's node by its name, or nil.
func (p *Pool) node(name string) *Node {
	if i := slices.IndexFunc(p.Directors, func(n *Node) bool { return n.Name == name }); i >= 0 {
		return p.Directors[i]
	}
	return nil
}

func (p *Pool) isNode(addr netip.Addr) bool {
	return slices.ContainsFunc(p.Directors, func(n *Node) bool { return n.Addr == addr }) ||
		slices.ContainsFunc(p.Workers, func(h *lan.Host) bool { return h.Addr == addr })
}
