package podegress

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	probeInterval, retryInterval = 10 * time.Second, 500 * time.Millisecond
	// No director returns replies during a takeover. maxMisses probes take longer than that, so that a takeover is
	// not reported as a fault.
	maxMisses = 5
	// A dump of conntrack is followed by a pause of sampleInterval, or of samplePause times its duration.
	sampleInterval, samplePause = 15 * time.Second, 100
	// exhaustedShare is the share of used ports at which the kernel's search for a free one begins to fail.
	exhaustedShare = 0.95
)

// Ranges are the node's source ports, by VIP.
type Ranges = map[netip.Addr]netstate.SourcePorts

// Kernel is implemented by lasthop.LastHop.
type Kernel interface {
	ProbeEgress(_ context.Context, _ Ranges, via func(vip netip.Addr) []netip.Addr) (returned map[netip.Addr]bool, _ error)
	EgressUsage(Ranges) (map[netip.Addr]netstate.EgressUsage, error)
}

// path is the evidence about one VIP.
type path struct {
	owner types.NamespacedName
	ports netstate.SourcePorts
	// proven means that a probe has returned, and misses counts the lost ones since.
	proven  bool
	misses  int
	usage   netstate.EgressUsage
	silence silence
}

func (p *path) problem(vip netip.Addr) (reason, message string) {
	switch {
	case p.misses >= maxMisses:
		return v1alpha1.ReasonRepliesNotReturned, fmt.Sprintf(
			"the node's UDP probes to ports %d-%d of %s do not return; check the firewalls, and the directors' missing modules",
			p.ports.First, p.ports.Last, vip)
	case !p.proven:
		return v1alpha1.ReasonPending, fmt.Sprintf("no probe of %s has returned yet", vip)
	case float64(p.usage.Busiest) >= exhaustedShare*float64(p.ports.Len()):
		return v1alpha1.ReasonPortsExhausted, fmt.Sprintf(
			"nearly all %d source ports of %s are in use for one server; raise portsPerNode, or reuse connections", p.ports.Len(), vip)
	default:
		return p.silence.problem(vip)
	}
}

// Monitor tests egress while the node has source ports. It is safe for concurrent use.
type Monitor struct {
	kernel  Kernel
	changed func()
	log     *slog.Logger

	wakeProbes, wakeSamples wakeup.Signal
	// samples belongs to the loop that calls sample.
	samples wakeup.Pacer

	mu    sync.Mutex
	paths map[netip.Addr]*path
	via   func(vip netip.Addr) []netip.Addr
}

// NewMonitor returns a Monitor that calls changed when a result of Problem changes. changed must not block.
func NewMonitor(kernel Kernel, changed func(), log *slog.Logger) *Monitor {
	return &Monitor{
		kernel: kernel, changed: changed, log: log,
		wakeProbes: wakeup.NewSignal(), wakeSamples: wakeup.NewSignal(), samples: wakeup.Pacer{DiscountFirst: true},
	}
}

// SetPlan sets the VIPs to test.
func (m *Monitor) SetPlan(plan egress.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	paths := map[netip.Addr]*path{}
	for vip, source := range plan.Rules.Sources {
		switch known := m.paths[vip]; {
		case source.Ports.Len() == 0:
		case known != nil && known.ports == source.Ports && known.owner == plan.Owners[vip]:
			paths[vip] = known
		default:
			paths[vip] = &path{owner: plan.Owners[vip], ports: source.Ports}
			m.wakeProbes.Notify()
			m.wakeSamples.Notify()
		}
	}
	m.paths = paths
	m.via = plan.ProbeVia
}

// Problem returns why the egress of a VirtualServer is not known to work, or an empty reason.
func (m *Monitor) Problem(owner types.NamespacedName) (reason, message string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, vip := range slices.SortedFunc(maps.Keys(m.paths), netip.Addr.Compare) {
		p := m.paths[vip]
		undecided := reason == "" || reason == v1alpha1.ReasonServersSilent
		if next, text := p.problem(vip); p.owner == owner && undecided && next != "" {
			reason, message = next, text
		}
	}
	return reason, message
}

// Run probes and samples until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var group sync.WaitGroup
	group.Go(func() {
		for m.wakeSamples.Await(ctx) {
			for pause := sampleInterval; wakeup.Sleep(ctx, pause) && len(m.ranges()) > 0; {
				pause = m.sample()
			}
		}
	})
	for m.wakeProbes.Await(ctx) {
		for wakeup.Sleep(ctx, retryInterval) && len(m.ranges()) > 0 {
			if m.probe(ctx) {
				wakeup.Wait(ctx, m.wakeProbes, probeInterval)
			}
		}
	}
	group.Wait()
}

func (m *Monitor) ranges() Ranges {
	m.mu.Lock()
	defer m.mu.Unlock()
	ranges := Ranges{}
	for vip, p := range m.paths {
		ranges[vip] = p.ports
	}
	return ranges
}

func (m *Monitor) directorsOf(vip netip.Addr) []netip.Addr {
	m.mu.Lock()
	via := m.via
	m.mu.Unlock()
	if via == nil {
		return nil
	}
	return via(vip)
}

// record changes the paths that still have the tested ranges.
func (m *Monitor) record(tested Ranges, change func(netip.Addr, *path)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for vip, p := range m.paths {
		if tested[vip] != p.ports {
			continue
		}
		before, _ := p.problem(vip)
		change(vip, p)
		if after, _ := p.problem(vip); after != before {
			m.changed()
		}
	}
}

// probe reports whether all probes have returned.
func (m *Monitor) probe(ctx context.Context) bool {
	ranges := m.ranges()
	returned, err := m.kernel.ProbeEgress(ctx, ranges, m.directorsOf)
	if err != nil && ctx.Err() == nil {
		m.log.Warn("Failed to probe egress", "error", err)
	}
	m.record(ranges, func(vip netip.Addr, p *path) {
		p.misses++
		if returned[vip] {
			p.proven, p.misses = true, 0
		}
	})
	return len(returned) == len(ranges)
}

// sample returns the time until the next sample.
func (m *Monitor) sample() time.Duration {
	ranges, start := m.ranges(), time.Now()
	usage, err := m.kernel.EgressUsage(ranges)
	if err != nil {
		m.log.Warn("Failed to count the connections from VIPs", "error", err)
		return sampleInterval
	}
	m.record(ranges, func(vip netip.Addr, p *path) {
		p.silence.record(p.usage, usage[vip])
		p.usage = usage[vip]
	})
	return max(sampleInterval, m.samples.Pause(samplePause, time.Since(start)))
}

// Test probes one VIP now, with one retry.
func (m *Monitor) Test(ctx context.Context, vip netip.Addr) (telemetry.Egress, error) {
	var result telemetry.Egress
	tested := Ranges{vip: m.ranges()[vip]}
	m.record(tested, func(_ netip.Addr, p *path) {
		result.Ports = telemetry.Usage{Used: int64(p.usage.Busiest), Limit: int64(p.ports.Len())}
		for c := range p.usage.Connections {
			if c.Answered {
				result.Answered++
			}
		}
	})
	for attempt := 0; attempt < 2 && result.Ports.Limit > 0 && !result.Returned; attempt++ {
		returned, err := m.kernel.ProbeEgress(ctx, tested, m.directorsOf)
		if err != nil {
			return result, err
		}
		result.Returned = returned[vip]
	}
	return result, nil
}

var (
	labelNames = []string{"namespace", "virtualserver", "vip"}
	portsDesc  = prometheus.NewDesc("lvs_realserver_egress_ports", "Source ports of a VIP that this node has.", labelNames, nil)
	usedDesc   = prometheus.NewDesc("lvs_realserver_egress_ports_used",
		"Source ports in use for the busiest combination of protocol, server and port.", labelNames, nil)
	lostDesc = prometheus.NewDesc("lvs_realserver_egress_replies_lost",
		"Whether this node's probes of a VIP do not return, or many servers answer none of its connections.", labelNames, nil)
)

// Describe implements prometheus.Collector.
func (m *Monitor) Describe(to chan<- *prometheus.Desc) {
	to <- portsDesc
	to <- usedDesc
	to <- lostDesc
}

// Collect implements prometheus.Collector.
func (m *Monitor) Collect(to chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for vip, p := range m.paths {
		labels := []string{p.owner.Namespace, p.owner.Name, vip.String()}
		to <- prometheus.MustNewConstMetric(portsDesc, prometheus.GaugeValue, float64(p.ports.Len()), labels...)
		to <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, float64(p.usage.Busiest), labels...)
		lost := 0.0
		if reason, _ := p.problem(vip); reason == v1alpha1.ReasonRepliesNotReturned || reason == v1alpha1.ReasonNoReply {
			lost = 1
		}
		to <- prometheus.MustNewConstMetric(lostDesc, prometheus.GaugeValue, lost, labels...)
	}
}
