// Package podtraffic reports the traffic that a node forwards to each of its pods. Directors see
// only the node's total. Start with Meter.
package podtraffic

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// maxCounted bounds the kernel's memory for counters, which are allocated per CPU.
	maxCounted = 4096
	// MaxBytesPerCPU is that bound: three counters of 16 bytes each.
	MaxBytesPerCPU = maxCounted * 3 * 16
	// repairInterval is how often unchanged counters are compared with the kernel's, at most. The
	// agent reconciles at least once a minute.
	repairInterval = 30 * time.Second
)

// Kernel counts traffic by service and pod.
type Kernel interface {
	// Set makes the kernel count exactly these destinations, and keeps their existing counters.
	Set([]netstate.DestinationKey, netstate.ServicePorts) error
	Read() (map[netstate.DestinationKey]telemetry.Traffic, error)
	// Connections reads the whole conntrack table.
	Connections(netstate.ServicePorts) (map[netstate.DestinationKey]netstate.Connections, error)
}

// Meter implements export.Source for an agent.
type Meter struct {
	kernel Kernel
	// forwards reports whether the node forwards packets of a VIP's family.
	forwards         func(vip netip.Addr) bool
	endpoints        atomic.Pointer[map[netstate.DestinationKey]nodeplan.Endpoint]
	changed, rebuild wakeup.Signal

	census census
}

// New returns a Meter without pods. It leaves the kernel's counters alone until Update is called.
func New(kernel Kernel, forwards func(vip netip.Addr) bool) *Meter {
	m := &Meter{kernel: kernel, forwards: forwards, changed: wakeup.NewSignal(), rebuild: wakeup.NewSignal()}
	m.endpoints.Store(new(map[netstate.DestinationKey]nodeplan.Endpoint))
	return m
}

// Update sets the pods to measure. It does not block, and the caller must not modify the map.
func (m *Meter) Update(endpoints map[netstate.DestinationKey]nodeplan.Endpoint) {
	m.endpoints.Store(&endpoints)
	m.changed.Notify()
}

// Rebuild replaces counters that another program has changed. It does not block.
func (m *Meter) Rebuild() { m.rebuild.Notify() }

// Run maintains the kernel's counters until ctx ends. A failure does not affect forwarding, and is
// retried after a later Update.
func (m *Meter) Run(ctx context.Context, log *slog.Logger) {
	var applied map[netstate.DestinationKey]nodeplan.Endpoint
	var appliedAt time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
		case <-m.rebuild:
			_ = m.kernel.Set(nil, nil) // The next call reports a failure.
			appliedAt = time.Time{}
		}
		endpoints := *m.endpoints.Load()
		if maps.Equal(endpoints, applied) && time.Since(appliedAt) < repairInterval {
			continue
		}
		keys := sorted(endpoints)
		applied, appliedAt = endpoints, time.Now()
		if err := m.kernel.Set(keys[:min(len(keys), maxCounted)], rangesOf(endpoints)); err != nil {
			log.Warn("Failed to set up the traffic counters of pods", "error", err)
		}
	}
}

func rangesOf(endpoints map[netstate.DestinationKey]nodeplan.Endpoint) netstate.ServicePorts {
	ranges := netstate.ServicePorts{}
	for key, e := range endpoints {
		if e.EndPort != 0 {
			ranges[key.Service] = []netstate.PortRange{{Protocol: key.Service.Protocol, First: key.Service.Port, Last: e.EndPort}}
		}
	}
	return ranges
}

func sorted(endpoints map[netstate.DestinationKey]nodeplan.Endpoint) []netstate.DestinationKey {
	return slices.SortedFunc(maps.Keys(endpoints), func(a, b netstate.DestinationKey) int {
		if a.Service != b.Service {
			return telemetry.TargetOf(a.Service).Compare(telemetry.TargetOf(b.Service))
		}
		return a.Addr.Compare(b.Addr)
	})
}

// Ports implements export.Source.
func (m *Meter) Ports(vip netip.Addr) (ports []telemetry.Port) {
	endpoints := *m.endpoints.Load()
	for _, key := range sorted(endpoints) {
		target, e := telemetry.TargetOf(key.Service), endpoints[key]
		if vip.IsValid() && vip != target.VIP {
			continue
		}
		if len(ports) == 0 || ports[len(ports)-1].Target != target {
			owner := telemetry.Owner{Namespace: e.VirtualServer.Namespace, VirtualServer: e.VirtualServer.Name, Service: e.Service}
			ports = append(ports, telemetry.Port{Target: target, Owner: owner})
		}
		port := &ports[len(ports)-1]
		port.Servers = append(port.Servers, telemetry.Server{
			Kind: telemetry.RealServer, Address: netip.AddrPortFrom(key.Addr, key.Port), Pod: e.Pod,
		})
	}
	return ports
}

// Measure implements export.Source.
func (m *Meter) Measure(ctx context.Context, ports []telemetry.Port) error {
	if len(ports) == 0 {
		return nil
	}
	counters, err := m.kernel.Read()
	if err != nil {
		return err
	}
	connections, err := m.census.read(ctx, func() (connectionCounts, error) {
		return m.kernel.Connections(rangesOf(*m.endpoints.Load()))
	})
	if err != nil {
		return err
	}
	for _, port := range ports {
		for i, server := range port.Servers {
			key := netstate.DestinationKey{Service: port.Key(), Addr: server.Address.Addr(), Port: server.Address.Port()}
			if traffic, counted := counters[key]; counted {
				traffic.Active, traffic.Inactive = connections[key].Active, connections[key].Inactive
				port.Servers[i].Traffic = &traffic
			}
		}
	}
	return nil
}

// Probe implements export.Source. It connects to the pods' own addresses.
func (m *Meter) Probe(ctx context.Context, port telemetry.Port, _ telemetry.Senders) (telemetry.Probe, error) {
	result := telemetry.Probe{ForwardingDisabled: !m.forwards(port.VIP)}
	// A pod need not listen on any particular port of a range.
	if _, isRange := rangesOf(*m.endpoints.Load())[port.Key()]; isRange || !port.IsTCP() {
		return result, nil
	}
	result.Servers = make([]telemetry.ServerProbe, min(len(port.Servers), telemetry.MaxProbedServers))
	var wg sync.WaitGroup
	for i := range result.Servers {
		address := port.Servers[i].Address
		wg.Go(func() {
			result.Servers[i] = telemetry.ServerProbe{Address: address, Direct: telemetry.Connect(ctx, address)}
		})
	}
	wg.Wait()
	return result, ctx.Err()
}
